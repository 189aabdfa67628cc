package workflows

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"go.temporal.io/sdk/temporal"
)

// Task queues. Each class of machine has one evaluation queue, with a fixed number of slots.
const (
	WorkflowQueue = "pp-workflow" // workflow tasks only
	EvalQueue     = "pp-eval-cpu" // activities, evaluated on CPUs
	IntakeQueue   = "pp-intake"   // ActivityIntake, for all workers that stay and have a store
)

// JobQueue returns the task queue of the one run in a directory, given by its absolute path. A
// process that polls only this queue works on no other job. Workers of [EvalQueue] find such queues
// through [Jobs] and poll them too.
func JobQueue(folder string) string {
	sum := sha256.Sum256([]byte(folder))
	return fmt.Sprintf("%s/job/%x", EvalQueue, sum[:6])
}

// HomeQueue returns the queue for the steps of runs whose folders are on a machine that others
// reach through a store only. home identifies that machine's data folder.
func HomeQueue(home string) string { return homePrefix + home }

const homePrefix = "pp-home/"

// HostQueue returns the queue for those steps of runs whose folders are in a store. All its workers
// that stay poll it.
func HostQueue(store string) string { return hostPrefix + store }

const hostPrefix = "pp-host/"

// NeedsFolder reports whether a queue is a [HomeQueue] or a [HostQueue].
func NeedsFolder(queue string) bool {
	return strings.HasPrefix(queue, homePrefix) || strings.HasPrefix(queue, hostPrefix)
}

// Needing returns the queue that takes the place of another for steps that need a command or an
// optimiser: see [payload.Needs]. Without one it is the same queue.
func Needing(queue, need string) string {
	if need == "" {
		return queue
	}
	return queue + "/needs-" + need
}

// Keyed returns the queue that takes the place of another for jobs that are encrypted with the key
// that has an id. Without one it is the same queue.
func Keyed(queue, key string) string {
	if key == "" {
		return queue
	}
	return queue + keyInfix + key
}

const keyInfix = "/key-"

// KeyOf returns the id of the key that a queue is for, or an empty string.
func KeyOf(queue string) string {
	_, key, _ := strings.Cut(queue, keyInfix)
	return key
}

// PoolQueue returns the queue for what all workers of a store can do.
func PoolQueue(store string) string { return "pp-pool/" + store }

// Names under which workflows and activities are registered. Histories contain them, so they never
// change.
const (
	WorkflowCompress  = "Compress"
	WorkflowBuildBank = "BuildBank"
	WorkflowSearch    = "Search"
	WorkflowFinetune  = "Finetune"
	WorkflowSubnets   = "Subnets"

	ActivityIntake       = "Intake"
	ActivityPrepare      = "Prepare"
	ActivityBuildLevels  = "BuildLevels"
	ActivityMeasureCosts = "MeasureCosts"
	ActivityPick         = "Pick"
	ActivityAdvance      = "Advance"
	ActivityEvaluate     = "Evaluate"
	ActivityPlanRefining = "PlanRefining"
	ActivityRefine       = "Refine"
	ActivityFinalists    = "Finalists"
	ActivityReport       = "Report"
	ActivityWriteFiles   = "WriteFiles"
	ActivityCheckFiles   = "CheckFiles"

	ActivityPrepareFinetune = "PrepareFinetune"
	ActivityTrain           = "Train"
	ActivityFinishFinetune  = "FinishFinetune"
	ActivityShareTraining   = "ShareTraining"
	ActivityCollectTraining = "CollectTraining"

	ActivityHeal          = "Heal"
	ActivityScoreHealed   = "ScoreHealed"
	ActivityShareHealed   = "ShareHealed"
	ActivityMeasureHealed = "MeasureHealed"

	ActivityPrepareSubnets = "PrepareSubnets"
	ActivityMakeModel      = "MakeModel"
	ActivityRunPart        = "RunPart"
)

// Queries and updates of [Compress]; [Search] answers the same queries, with its own state.
// [Finetune] has no front and no budget to extend; when stopped, it finishes with the steps made so
// far. [Subnets] has no front, and takes updates only if its job has examples.
const (
	QueryStatus = "status" // → Status
	QueryFront  = "front"  // → []FrontRow

	UpdatePause  = "pause"  // → Control; evaluations in flight return to the queue
	UpdateResume = "resume" // → Control
	UpdateStop   = "stop"   // → Control; finish now with the front so far
	UpdateExtend = "extend" // ExtendInput → Control
)

// Signals between a run and its search.
const (
	signalControl  = "control"  // Control, to the search or the training
	signalProgress = "progress" // State, to the run
)

// Types of the errors that no retry can mend. An activity returns one with [Permanent]; every retry
// policy of this package lists them all.
const (
	ErrBadSpec      = "BadSpec"      // the job is impossible: a target out of reach, a text too short, a model that cannot be read
	ErrBadCandidate = "BadCandidate" // an ask holds a candidate that does not fit the space
	ErrLogConflict  = "LogConflict"  // the log holds other bytes than this run would write
	ErrCorrupt      = "Corrupt"      // an artefact does not match its digest
	ErrOtherModel   = "OtherModel"   // the folder or the bank belongs to another model
)

// ErrCandidateFailed is the type of an error of Evaluate that the candidates of the batch caused.
// If it persists, the batch is halved until the candidate at fault is alone and recorded as failed,
// as after a timeout or a panic. Any other error that persists through all retries fails the run,
// which can be resumed.
const ErrCandidateFailed = "CandidateFailed"

// ErrLost is the error type of an activity that no longer finds in the store what the machine with
// the job's folder had put there. That machine uploads it again when the job is restarted.
const ErrLost = "Lost"

// ErrStopped is the type of the error of an activity whose worker was stopped while it ran. The
// activity is not at fault and is retried however often that happens.
const ErrStopped = "Stopped"

// ErrUnavailable is the type of the error of an activity that a server outside, such as the hub or
// the store, did not answer. It is retried like any other; clients tell it from what a person must
// mend.
const ErrUnavailable = "Unavailable"

// permanentTypes are the types that are not retried.
var permanentTypes = []string{ErrBadSpec, ErrBadCandidate, ErrLogConflict, ErrCorrupt, ErrOtherModel}

// Permanent returns err as an error of the given type that Temporal does not retry.
func Permanent(errType string, err error) error {
	return temporal.NewNonRetryableApplicationError(err.Error(), errType, err)
}

// Failed returns err as an error that the candidates of a batch caused; see [ErrCandidateFailed].
func Failed(err error) error {
	return temporal.NewApplicationErrorWithCause(err.Error(), ErrCandidateFailed, err)
}

// Later marks err as coming from a server that may answer at another time; see [ErrUnavailable].
func Later(err error) error {
	return temporal.NewApplicationErrorWithCause(err.Error(), ErrUnavailable, err)
}

// Stopped returns err as the error of an activity whose worker is stopping.
func Stopped(err error) error {
	return temporal.NewApplicationErrorWithCause(err.Error(), ErrStopped, err)
}

// SteppedAside returns err as the error of an activity whose machine is sick, as with a full disk.
// The activity is sent again with all its attempts.
func SteppedAside(err error) error {
	return temporal.NewNonRetryableApplicationError(err.Error(), ErrStopped, err)
}

// Search attributes by which runs can be listed and found.
var (
	AttributeModel      = temporal.NewSearchAttributeKeyKeyword("PPModel")
	AttributePhase      = temporal.NewSearchAttributeKeyKeyword("PPPhase")
	AttributeGeneration = temporal.NewSearchAttributeKeyInt64("PPGeneration")
	AttributeBest       = temporal.NewSearchAttributeKeyFloat64("PPBest")
	AttributeTeam       = temporal.NewSearchAttributeKeyKeyword("PPTeam")
)

// SearchID returns the id of the search workflow of a run.
func SearchID(run string) string { return run + "/search" }

// HealID returns the id of the training that heals a point of a run.
func HealID(run, point string) string { return run + "/heal/" + point }

// BankWorkflowID returns the id of the workflow that builds a bank, the same for every run that
// needs it.
func BankWorkflowID(bank string) string { return "bank/" + bank }
