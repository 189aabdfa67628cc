package payload

import "fmt"

// HealInput is the input of activity workflows.ActivityHeal, which chooses the points of a
// reported front to be healed and makes a training folder for each. If healing chooses among
// several mixes, each call returns the trainings up to the next comparison, and the last call
// returns none.
type HealInput struct {
	Folder string   `json:"folder"`
	Failed []string `json:"failed,omitempty"` // ids of mixes that cannot be healed
}

// HealResult is the result of workflows.ActivityHeal.
type HealResult struct {
	Points    []HealPoint `json:"points"` // not healed yet
	Healed    int         `json:"healed"` // healed already
	Method    string      `json:"method"`
	Objective string      `json:"objective"`
	Steps     int         `json:"steps"` // at which each training ends
	// Mixes is the number of mixes that are left to choose from: above 1 if they are to be compared
	// after these steps, 0 if there is no choice and all points are healed.
	Mixes int `json:"mixes,omitempty"`
	// Leader is the id of the best mix so far, if it was trained already. It is the result of a run
	// that is stopped.
	Leader string `json:"leader,omitempty"`
}

// HealPoint is a point to be healed.
type HealPoint struct {
	ID     string `json:"id"`     // as in front.json
	Folder string `json:"folder"` // absolute path of the training folder
}

// ScoreHealedInput is the input of activity workflows.ActivityScoreHealed, which measures a
// healed point on the held-out windows of its run, as the run's own points are measured.
type ScoreHealedInput struct {
	Folder string `json:"folder"`
	ID     string `json:"id"`
	// Compare is the number of steps after which mixes are compared. If it is above 0, the mix is
	// measured on the windows of the search instead.
	Compare int `json:"compare,omitempty"`
	// Shared is what workflows.ActivityShareHealed has returned for the same input: see
	// [ShareTrainingResult]. Activity workflows.ActivityMeasureHealed needs it to measure the point
	// on a worker without the run folder.
	Shared string `json:"shared,omitempty"`
	// Measured is what that worker has found, which is then only noted in the folder.
	Measured *HealedScore `json:"measured,omitempty"`
}

// ScoreHealedResult is the result of workflows.ActivityScoreHealed.
type ScoreHealedResult struct {
	Before  HeldOut `json:"before,omitzero"`
	HeldOut HeldOut `json:"held_out,omitzero"`
	KL      float64 `json:"kl,omitempty"` // on the windows of the search, for a comparison
}

// HealedScore names the score of a healed point.
type HealedScore struct {
	Delta  string `json:"delta"`  // SHA-256 of the file
	Score  string `json:"score"`  // digest of the score
	Beside int64  `json:"beside"` // bytes that cannot be merged into the point's levels
	Method string `json:"method"`
}

// Healing is the progress of a run that heals its points.
type Healing struct {
	Done     int       `json:"done"`
	Total    int       `json:"total"`
	Steps    int       `json:"steps"`              // of each
	Mixes    int       `json:"mixes,omitempty"`    // see [HealResult]
	Point    string    `json:"point,omitempty"`    // being healed
	Flow     string    `json:"flow,omitempty"`     // id of the workflow that heals it
	Failed   []string  `json:"failed,omitempty"`   // why points could not be healed
	Training *Training `json:"training,omitempty"` // of Flow, filled in by GetStatus
}

// String says how many points, or mixes to be compared, have been healed.
func (h Healing) String() string {
	if h.Mixes > 1 {
		return fmt.Sprintf("%d configurations, %d steps each, %d done", h.Mixes, h.Steps, h.Done)
	}
	return fmt.Sprintf("%d of %d points", h.Done, h.Total)
}
