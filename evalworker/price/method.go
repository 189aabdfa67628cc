package price

import (
	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// SamplesVersion identifies the way in which levels are priced on samples. A run keeps to the way
// that it began with. Increase it when the prices change.
const SamplesVersion = "samples/2"

// firstSamplesVersion identifies the earlier method, which took gradients on firstSampleWindows
// windows.
const firstSamplesVersion = "samples/1"

// groupsVersion identifies the method for evaluators without gradients; see [estimateByGroups].
const groupsVersion = "groups/1"

// singlesVersion identifies the earlier method without gradients, which scores each matrix alone.
const singlesVersion = "singles/1"

// wholeVersion identifies the way in which costs are measured. Increase it when they change.
const wholeVersion = "costs/1"

// canSample reports whether a search can begin with prices from samples, so that levels are
// built only when somebody asks for them: its units are matrices, whose rows are rounded one by
// one, with error feedback, on the dense model's inputs. Other searches need all levels from the
// start: without error feedback the errors of rows have more in common, and mixes picked by samples
// were 23 % worse. Without gradients, levels without error feedback are priced so too, since
// nothing else can. Imported levels are there from the start: alone they are priced whole, and
// beside others as these are.
func canSample(r *rundir.Run, gradients bool) bool {
	if r.Job.Method != jobs.MethodGuided || r.Job.Calibrate == jobs.CalibrateSequential || r.Job.ImportOnly && gradients {
		return false
	}
	for i, u := range r.Space.Units {
		if !isModule(u.Parts()[0]) {
			return false
		}
		// Embeddings have no inputs, and a matrix that no prediction reads has one level without
		// any.
		plain := model.IsEmbedding(u.Name) || u.Name == model.PerLayerEmbedding ||
			len(u.Levels) == 1 && !r.Levels[i][0].Calibrated() && r.Job.Deployable == jobs.DeployableGGUF && r.Job.QuantMethod != jobs.QuantRTN
		for _, l := range r.Levels[i] {
			// Without error feedback levels are quick to build, and the errors of their rows have
			// more in common than samples can tell.
			feedback := l.Needs() == level.Gram || l.OnGrid() || plain || !gradients
			if !l.Dense() && !l.Imported() && (!l.ByRows() || !feedback || l.Narrower() || l.RoundsInputs()) {
				return false
			}
		}
	}
	return true
}

// VersionOf returns the way in which a run prices its levels: the one that it began with, if it has
// been prepared before. gradients says whether there are any.
func VersionOf(before *rundir.Prepared, r *rundir.Run, gradients bool) string {
	switch {
	case before != nil:
		return before.Prices
	case !canSample(r, gradients):
		return ""
	case !gradients:
		return groupsVersion
	}
	return SamplesVersion
}

// Versions returns the version of each method, which all workers of a run must agree on.
func Versions() map[string]string {
	return map[string]string{"costs": wholeVersion, "samples": SamplesVersion, "singles": singlesVersion}
}

// VersionsFor is like [Versions], but adds a method that earlier releases lack if the run uses it.
// Their workers then leave that run alone and can still share the others.
func VersionsFor(r *rundir.Run) map[string]string {
	all := Versions()
	if byGroups(r) {
		all["groups"] = groupsVersion
	}
	return all
}

// method is a way to price levels. A new one needs a file with its two functions, a case in
// [methodOf], a rule in [VersionOf] and a name in [VersionsFor]. With every method but the one for
// whole levels, a run builds its levels on demand.
type method struct {
	version   string // part of the digest under which a bank keeps the prices
	windows   int    // of the calibration text that the prices are measured on
	batch     int    // windows that one worker measures at a time
	gradients bool   // otherwise the model is scored
	tokens    int    // of each window that are scored if there are no gradients

	// levels returns the levels to measure, by module.
	levels func(r *rundir.Run) map[string][]level.Level
	// table derives the prices of all levels from the measurements in the bank.
	table func(r *rundir.Run, b *bank.Bank, texts []Text) (*search.Table, error)
}

// scoredWindows returns the tokens of a batch on which the model is scored.
func (m method) scoredWindows(text Text) (windows [][]int32) {
	if m.gradients {
		return text.Tokens[:1]
	}
	for _, window := range text.Tokens {
		windows = append(windows, window[:min(len(window), m.tokens)])
	}
	return windows
}

// bySingles reports whether a run began with the method of [singlesVersion].
func bySingles(r *rundir.Run) bool { return r.Prepared.Prices == singlesVersion }

// byGroups reports whether a run began with the method of [groupsVersion].
func byGroups(r *rundir.Run) bool { return r.Prepared.Prices == groupsVersion }

// methodOf returns the method that a run began with.
func methodOf(r *rundir.Run) method {
	switch version := r.Prepared.Prices; version {
	case "":
		return method{version: wholeVersion, windows: WholeWindows, batch: costBatch, gradients: true, levels: wholeLevels, table: wholeTable}
	case groupsVersion:
		return method{version: version, windows: groupWindows, batch: groupWindows, tokens: groupTokens, levels: singleLevels, table: singlesTable}
	case singlesVersion:
		return method{version: version, windows: 1, batch: 1, tokens: singleTokens, levels: singleLevels, table: singlesTable}
	case firstSamplesVersion:
		return method{version: version, windows: firstSampleWindows, batch: costBatch, gradients: true, levels: sampledLevels, table: sampledTable}
	default:
		// A window of token sequences has only one short answer, so many more windows are needed.
		windows := max(SampleWindows, min(len(r.Prepared.Answers), sampleSequenceTokens/max(1, r.Prepared.SeqLen)))
		batch := sampleBatch(r.Prepared.Edition(), windows)
		return method{version: version, windows: windows, batch: batch, gradients: true, levels: sampledLevels, table: sampledTable}
	}
}

// sampleBatch returns how many of some windows a worker takes gradients of at a time. Runs of
// earlier editions have stored their costs for two batches.
func sampleBatch(e level.Edition, windows int) int {
	batches := 2
	if e >= level.ThirdEdition {
		batches = SampleWindows
	}
	return (windows + batches - 1) / batches
}

// BatchTokens returns the usual number of tokens whose gradients a worker holds in memory.
func BatchTokens(e level.Edition) int {
	return sampleBatch(e, SampleWindows) * sampleSequenceTokens / SampleWindows
}
