package search

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/paretopress/paretopress/objective"
)

// Optimizer proposes candidates and learns from their scores. It does no IO, reads no clock and
// starts no goroutine; it is not safe for concurrent use. Its trials depend only on its job and on
// the scores that it was told.
//
// Each step is one stage of selection: Ask, score every trial on its windows, Tell.
type Optimizer interface {
	// Ask returns the trials of the current stage that have no result yet, in a fixed order. It
	// returns the same trials until their results are told. budget is the total number of tokens
	// that the search may spend. If the next generation would exceed it, Ask returns nil; called
	// again with a larger budget, it continues exactly as if it had had that budget from the start.
	// Ask also returns nil if there is nothing left to try.
	Ask(budget int64) []Trial
	// Tell takes some or all results of the current stage, in any order. If a trial is not in this
	// stage or has a result already, Tell returns an error and ignores all results of the call. A
	// result that failed or is not finite loses against every other.
	Tell([]Result) error
	// Progress returns the progress of the search.
	Progress() Progress
	// State returns everything that [Restore] needs except the space, as JSON. It includes the
	// random generator, so that the restored search continues exactly. It can be called at any
	// time.
	State() ([]byte, error)
}

// Trial is a candidate to be scored and the windows to score it on. All trials of a stage have the
// same windows, so that they can be compared.
type Trial struct {
	ID        int       `json:"id"` // counts up from 0 over the whole search
	Candidate Candidate `json:"candidate"`
	Windows   []int     `json:"windows"` // indices of windows of the search split, ascending
	// Slope asks for the slope of the KL divergence as well.
	Slope bool `json:"slope,omitempty"`
}

// Result is the score of a trial.
type Result struct {
	ID int `json:"id"`

	objective.Scores[float64] // means

	// Fitness, if not nil, is minimised in place of the KL divergence, which then only breaks ties.
	// Method guided ignores it.
	Fitness *float64 `json:"fitness,omitempty"`

	// Slope has the changes of the KL divergence to first order, in nats per token, when a unit
	// goes to another level: for each unit, one for each of its levels. With a table that is
	// sampled, each unit has one, for the weights without any error.
	Slope  [][]float32 `json:"slope,omitempty"`
	Failed bool        `json:"failed,omitempty"` // no score could be had
}

// Loss returns the number that the search minimises.
func (r Result) Loss() float64 {
	if r.Fitness != nil {
		return *r.Fitness
	}
	return r.KL
}

// ok reports whether r has finite scores.
func (r Result) ok() bool {
	for _, o := range objective.List() {
		if v := *r.Of(o); math.IsNaN(v) || math.IsInf(v, 0) {
			return false
		}
	}
	return !r.Failed && !math.IsNaN(r.Loss()) && !math.IsInf(r.Loss(), 0)
}

// Progress is the progress of a search.
type Progress struct {
	Generation int         `json:"generation"`      // generations completed
	Stage      string      `json:"stage,omitempty"` // for display: "initial", "stage 2 of 3"
	Tokens     int64       `json:"tokens"`          // tokens of the trials told so far
	Best       float64     `json:"best"`            // [Result.Loss] of the best candidate when last scored; 0 before
	Incumbents []Candidate `json:"incumbents"`      // current answers of the search, one per target
	Ended      string      `json:"ended,omitempty"` // why more budget is of no use; empty if it is
}

// Reasons for which a search ends before its budget is spent.
const (
	endedNoGain   = "further steps would not pay"
	endedNothing  = "nothing is left to propose"
	endedNoSlopes = "steps need gradients, which llama.cpp does not give"
)

// Job specifies a search. Together with the scores it determines the whole trajectory.
type Job struct {
	Space  *Space
	Target Target // the zero Target searches the whole front
	// Sizes are further targets of method guided when it searches the whole front.
	Sizes []Target
	Seed  uint64
	// Budget is the number of tokens that the search is planned for. It only determines the
	// schedule; the argument of Ask limits the tokens spent.
	Budget  int64
	SeqLen  int // tokens per window
	Windows int // windows in the search split
	// Table holds the costs of the levels, for method guided.
	Table *Table
	// Pace, if not nil, has method guided pick by time too.
	Pace *Pace
	// Schedule, if not nil, replaces the schedule of [ScheduleFor]. Budget must then be 0 or enough
	// for the first generation.
	Schedule *Schedule
	// Settings change the one schedule or the other, or the population.
	Settings Settings
	// Fixed says that the fitness of a candidate is the same on any windows, as that of a task or a
	// command is. Each trial then has one window, always the same, and evopress begins with the
	// picks of Table if there is one.
	Fixed bool
}

// maxText is the maximum number of tokens in a window and of windows in a split.
const maxText = 1 << 24

const (
	methodGuided   = "guided"
	methodEvoPress = "evopress"
	methodNSGA2    = "nsga2"
	methodLINAS    = "linas"
	methodRandom   = "random"
)

// Methods lists the methods that [New] knows beside those of [Register].
func Methods() []string {
	return []string{methodGuided, methodEvoPress, methodNSGA2, methodLINAS, methodRandom}
}

// ErrUnreachable is the error, wrapped, for a target that no candidate of the space meets.
var ErrUnreachable = errors.New("target out of reach")

// TargetError says why a space has no candidate for a target.
type TargetError struct {
	Target string // such as size=90MB
	Err    error
}

func (e *TargetError) Error() string { return fmt.Sprintf("search: target %s: %v", e.Target, e.Err) }

func (e *TargetError) Unwrap() error { return e.Err }

// New starts a search with the named method: guided, by gradients; evopress, the (1+λ) search of
// EvoPress with level-switch mutation and multi-stage selection; nsga2, a genetic algorithm for the
// whole front; linas, the same with a predictor; or random, a baseline that scores random candidates
// of the target's size. Without a target, all search the whole front: they split the budget between
// several targets, spread over the sizes of the space.
//
// If no candidate meets the target, the error wraps [ErrUnreachable] and names the possible range.
func New(method string, job Job) (Optimizer, error) {
	if known := append(Methods(), Registered()...); !slices.Contains(known, method) {
		return nil, fmt.Errorf("search: unknown method %q, want one of %q", method, known)
	}
	if err := job.Space.Validate(); err != nil {
		return nil, err
	}
	if job.Target != (Target{}) {
		if err := job.Space.CheckTarget(job.Target); err != nil {
			return nil, err
		}
	}
	if job.SeqLen < 1 || job.SeqLen > maxText || job.Windows < 1 || job.Windows > maxText {
		return nil, fmt.Errorf("search: %d windows of %d tokens to score candidates on, want 1 to %d of both", job.Windows, job.SeqLen, maxText)
	}
	if job.Fixed {
		job.Windows = 1
	}
	if m, ok := own[method]; ok {
		o, err := m.New(job)
		return ownOptimizer{o, method}, err
	}
	if method == methodGuided {
		return newGuided(job)
	}
	if method == methodNSGA2 || method == methodLINAS {
		return newNSGA2(method, job)
	}
	schedule, err := job.schedule()
	if err != nil {
		return nil, err
	}
	targets, turn := []Target{job.Target}, 1
	if job.Target == (Target{}) {
		targets, turn = job.Space.ladder(schedule, job.Budget/int64(job.SeqLen))
	}
	if method == methodRandom {
		return newRandom(job, schedule, targets)
	}
	return newEvoPress(job, schedule, targets, turn)
}

// schedule returns the job's schedule, or the one for its budget.
func (j Job) schedule() (Schedule, error) {
	if j.Schedule != nil {
		return j.withSettings(*j.Schedule)
	}
	if j.Fixed {
		return j.fixedSchedule()
	}
	schedule, err := ScheduleFor(j.Space.Kind, j.Budget, j.SeqLen, j.Windows)
	if err != nil {
		return schedule, err
	}
	if j.Target == (Target{}) {
		if s, err := ScheduleFor(j.Space.Kind, j.Budget/usualRungs, j.SeqLen, j.Windows); err == nil {
			schedule = s
		}
	}
	if j.Space.Loose { // needs more random starts: see byGroups
		first := &schedule.Initial
		quarter := j.Budget / int64(j.SeqLen) / 4 / int64(first.Windows)
		first.Keep = max(first.Keep, int(min(quarter, 8*int64(first.Keep))))
	}
	if reflect.ValueOf(j.Settings).IsZero() { // more random starts need not fit the budget
		return schedule, schedule.Validate()
	}
	return j.withSettings(schedule)
}

// withSettings returns a schedule with the job's settings, on the windows that the job has.
func (j Job) withSettings(s Schedule) (Schedule, error) {
	s, err := j.Settings.apply(s, j.SeqLen)
	if err != nil {
		return s, err
	}
	s = s.clamp(j.Windows)
	if err := s.afford(j.Budget, j.SeqLen); j.Budget > 0 && err != nil {
		return s, err
	}
	return s, s.Validate()
}

// Restore returns a search with a state from [Optimizer.State], on the same space and with the same
// table, which only method guided needs.
func Restore(space *Space, table *Table, state []byte) (Optimizer, error) {
	var head struct {
		Method string `json:"method"`
	}
	if err := json.Unmarshal(state, &head); err != nil {
		return nil, fmt.Errorf("search: reading a state: %w", err)
	}
	if err := space.Validate(); err != nil {
		return nil, err
	}
	if IsOwn(head.Method) {
		return restoreOwn(space, table, state)
	}
	switch head.Method {
	case methodGuided:
		return restoreGuided(space, table, state)
	case methodEvoPress:
		return restoreEvoPress(space, state)
	case methodNSGA2, methodLINAS:
		return restoreNSGA2(space, state)
	case methodRandom:
		return restoreRandom(space, state)
	}
	return nil, fmt.Errorf("search: state of unknown method %q", head.Method)
}

// checkState returns an error unless the fields that the states of all methods have are valid on a
// space, of which digest is the one in the state.
func checkState(space *Space, digest string, rng *generator, seqLen, windows, nextID int, tokens int64) error {
	switch {
	case digest != space.Digest():
		return fmt.Errorf("search: the state belongs to space %.16q, this is %s", digest, space.Digest())
	case rng == nil:
		return fmt.Errorf("search: state has no random generator")
	case seqLen < 1 || seqLen > maxText || windows < 1 || windows > maxText || nextID < 0 || tokens < 0:
		return fmt.Errorf("search: state has numbers out of range")
	}
	return nil
}
