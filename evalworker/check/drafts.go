package check

import (
	"fmt"
	"math"
)

// Drafts compares the heads for multi-token prediction of both models. A damaged head changes no
// answer, since the model refuses its drafts: only the speed tells.
type Drafts struct {
	Original Acceptance `json:"original"`
	File     Acceptance `json:"file"`
}

// Acceptance counts the tokens that a head has drafted, and those that its model has accepted.
type Acceptance struct {
	Drafted  int `json:"drafted"`
	Accepted int `json:"accepted"`
}

func (a Acceptance) share() float64 { return float64(a.Accepted) / float64(max(1, a.Drafted)) }

func (a Acceptance) text() string {
	return fmt.Sprintf("%d of %d, %.0f %%", a.Accepted, a.Drafted, 100*a.share())
}

// damaged reports whether the file's head has lost a quarter of the original's accepted drafts, and
// more than three standard errors.
func (d Drafts) damaged() bool {
	variance := func(a Acceptance) float64 { return a.share() * (1 - a.share()) / float64(max(1, a.Drafted)) }
	lost := d.Original.share() - d.File.share()
	return lost > d.Original.share()/4 && lost > 3*math.Sqrt(variance(d.Original)+variance(d.File))
}
