package objective

import (
	"encoding/json"
	"fmt"
	"math"
)

// Mean is a mean over tokens with its standard error, which assumes that windows are independent, or
// a mean over the questions of a task.
type Mean struct {
	Value float64 `json:"value"`  // nats per token, or a share of the questions
	Error float64 `json:"stderr"` // standard error
}

// HasError reports whether the standard error was measured, which takes at least two samples. An
// error of 0 is a measurement only where all samples can be equal: for a divergence or a difference
// of 0, and for a share of 0 or 1.
func (m Mean) HasError() bool { return m.Error != 0 || m.Value == 0 || m.Value == 1 }

// MarshalJSON leaves out a standard error that was not measured.
func (m Mean) MarshalJSON() ([]byte, error) {
	if !m.HasError() {
		return json.Marshal(map[string]float64{"value": m.Value})
	}
	type plain Mean
	return json.Marshal(plain(m))
}

// Text formats the mean and its error, if it has one, with the given number of decimals.
func (m Mean) Text(decimals int) string {
	if !m.HasError() {
		return fmt.Sprintf("%.*f", decimals, m.Value)
	}
	return fmt.Sprintf("%.*f ± %.*f", decimals, m.Value, decimals, m.Error)
}

// SignedText is like [Mean.Text] for a difference, which always has a sign.
func (m Mean) SignedText(decimals int) string {
	if math.Signbit(m.Value) {
		return m.Text(decimals)
	}
	return "+" + m.Text(decimals)
}

// MeanOf returns the mean over tokens, given the sum and the number of tokens of each window. The
// standard error treats the mean as a ratio estimator; for windows of one length it is the standard
// deviation of the windows' means over the square root of their number. It is 0 for a single
// window.
func MeanOf(sums []float64, tokens []int) Mean {
	var total, count float64
	for i, s := range sums {
		total += s
		count += float64(tokens[i])
	}
	m := Mean{Value: total / count}
	if len(sums) < 2 {
		return m
	}
	var squares float64
	for i, s := range sums {
		d := s - float64(m.Value*float64(tokens[i]))
		squares += float64(d * d)
	}
	n := float64(len(sums))
	m.Error = math.Sqrt(squares*n/(n-1)) / count
	return m
}
