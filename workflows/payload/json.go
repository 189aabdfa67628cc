package payload

import "encoding/json"

// Scripts read these types in a job's status, where a KL divergence of 0 would mean a perfect model.
// The methods in this file leave out what was not measured, and keep a 0 that was.

// optional returns a pointer to v if v is not 0 or is known to be a measurement, and otherwise nil.
func optional(v float64, measured bool) *float64 {
	if v == 0 && !measured {
		return nil
	}
	return &v
}

// MarshalJSON leaves out scores that were not measured.
func (r FrontRow) MarshalJSON() ([]byte, error) {
	type plain FrontRow
	return json.Marshal(struct {
		plain
		KL  *float64 `json:"kl,omitempty"`
		NLL float64  `json:"nll,omitempty"`
	}{plain(r), optional(r.KL, r.NLL != 0), r.NLL})
}

// MarshalJSON leaves out the standard errors of a single window.
func (h HeldOut) MarshalJSON() ([]byte, error) {
	type plain HeldOut
	return json.Marshal(struct {
		plain
		KLErr  *float64 `json:"kl_err,omitempty"`
		NLLErr float64  `json:"nll_err,omitempty"`
	}{plain(h), optional(h.KLErr, h.NLLErr != 0), h.NLLErr})
}

// MarshalJSON leaves out the best score until there is one.
func (s State) MarshalJSON() ([]byte, error) {
	type plain State
	return json.Marshal(struct {
		plain
		Best *float64 `json:"best,omitempty"`
	}{plain(s), optional(s.Best, s.Fitness != "")})
}

// MarshalJSON leaves out the figures of a refinement that did not get as far as measuring them.
func (v Verdict) MarshalJSON() ([]byte, error) {
	type plain Verdict
	return json.Marshal(struct {
		plain
		Before  float64 `json:"before,omitempty"`
		After   float64 `json:"after,omitempty"`
		Seconds float64 `json:"seconds,omitempty"`
	}{plain(v), v.Before, v.After, v.Seconds})
}
