// Package workload counts the work of each stage of a run. The forecast, the time left and the
// progress bars all derive from it, so a faster kernel or method changes only this file.
package workload

import (
	"cmp"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// UsualSpeed is the operations per second of a thread, if the CPU was not timed.
const UsualSpeed = 90e9

// Work is counted in floating-point operations, two for each multiplication that is added.
const (
	usualTime     = 400e-9 // seconds to quantize a weight, if the CPU was not timed
	sweptTime     = 80e-9  // the same for ggml's types in the third edition
	uncachedSpeed = 0.75   // of products whose operands do not fit in the cache, relative to timed ones
	factorSpeed   = 0.7    // relative to the speed of products
	feedbackOps   = 3      // for each weight and column: error feedback, and a pass of descent
	lowRankOps    = 10     // the same for each weight and unit of a low rank
	feedbackSpeed = 0.75   // relative to the speed of products
	expertShare   = 0.25   // of the time to quantize a weight, for the shorter search that experts get
	sampledTypes  = 12     // at which rows are quantized for their KL costs; half need whole superblocks
	writeOps      = 1500   // for each parameter of a file, to write it, hash it and read it back
	costPasses    = 3      // over the windows that the KL costs are read from: forward and backward

	checkTokens = 3 * score.CheckWindows * 256 // on which a file is compared with its levels
)

// The time that a step of refinement takes for a token, relative to the time to score that token.
const (
	WritingPasses  = 4
	GradientPasses = 3.5
	blockPasses    = 5
	JudgePasses    = 4 // The original, the unrefined and the refined model are scored.
)

// UncountedShare stands for the work of a stage that the model's shapes do not determine, such as
// the download or the search. It is relative to the work until the initial file.
const UncountedShare = 0.1

// Job is what the work depends on, beside the model. Fields other than Tokens may be zero.
type Job struct {
	Tokens            int64         // to calibrate on
	Window, Types     int           // tokens in a window, and quantization types to choose from
	LateScales        bool          // See [builder.Builder.LateScales].
	Edition           level.Edition // of the bank
	Swept             bool          // The levels are ggml's types, built in the third edition.
	Speed, WeightTime float64       // of one thread, in the units of UsualSpeed and usualTime
}

// Seconds returns the time that one thread needs for so many operations.
func (j Job) Seconds(operations float64) float64 {
	return operations / (uncachedSpeed * cmp.Or(j.Speed, UsualSpeed))
}

// weightOps returns the number of operations that take as long as quantizing one weight.
func (j Job) weightOps() float64 {
	if j.Swept {
		return cmp.Or(j.WeightTime, sweptTime) / j.Seconds(1)
	}
	return cmp.Or(j.WeightTime, usualTime) / j.Seconds(1)
}

// ReduceOps returns the operations that give all wide inputs their low rank, in one calibration.
func ReduceOps(c model.Config, j Job) (operations float64) {
	for _, m := range c.BranchModules() {
		if builder.ReadsFirst(m) && builder.HasLowRank(j.Edition, c, m.Cols) {
			operations += obs.ReduceOps(evaluator.SketchRows(int(j.Tokens)), m.Cols)
		}
	}
	return operations
}

// TokenOps returns the operations to score one token, which is the unit of all other results.
func TokenOps(c model.Config) float64 {
	weights := int64(c.Vocab) * int64(c.Hidden)
	for _, m := range c.BranchModules() {
		weights += c.ActiveWeights(m)
	}
	return 2 * float64(weights)
}

// Count returns the work of the stages until the initial file, if the bank is empty.
func Count(c model.Config, j Job) payload.Work {
	tokens, hidden, window := float64(j.Tokens), float64(c.Hidden), int64(cmp.Or(j.Window, 512))
	var calibration, blocks, stored float64
	input := func(cols float64, summed, factored int) {
		factorization := float64(factored) * cols * cols * cols / 3 / factorSpeed
		calibration += float64(summed)*cols*cols*tokens + factorization // for the samples
		blocks += factorization
	}
	for _, m := range c.BranchModules() {
		rows, cols, stack := float64(m.Rows), float64(m.Cols), m.Count > 1
		rowOps, types := cols*j.weightOps(), min(cmp.Or(j.Types, sampledTypes), sampledTypes)
		if stack {
			rowOps *= expertShare
		}
		if m.Cols%256 != 0 {
			types = min(types, sampledTypes/2)
		}
		calibration += 2*float64(c.ActiveWeights(m))*tokens + float64(types*min(m.Rows, price.SampleRows))*rowOps
		blocks += rows * rowOps
		stored += rows * cols
		own := stack && evaluator.HasOwnGrams(c.Experts, m.Cols, int(j.Tokens))
		if stack && m.Last() && !own { // It is rounded without feedback.
			continue
		}
		if builder.HasLowRank(j.Edition, c, m.Cols) {
			blocks += lowRankOps * obs.Rank * rows * cols / feedbackSpeed
			continue
		}
		feedback := rows * cols * cols / feedbackSpeed
		if !stack || own && !j.LateScales { // Other experts get no descent.
			feedback *= feedbackOps
		}
		blocks += feedback
		if own && builder.ReadsFirst(m) {
			input(cols, c.Experts.Used, m.Count)
		} else if builder.ReadsFirst(m) {
			input(cols, 1, 1)
		}
	}
	input(hidden, 1, 1) // of the head
	calibration += ReduceOps(c, j)
	parameters, token := float64(c.Parameters()), TokenOps(c)
	head := feedbackOps*float64(c.Vocab)*hidden*hidden/feedbackSpeed + max(0, parameters-stored)*j.weightOps()
	return payload.Work{
		Window: window, Calibration: int64(calibration / token), Costs: costPasses * price.SampleWindows * window,
		Blocks: int64(blocks / token), Head: int64(head / token), File: checkTokens + int64(writeOps*parameters/token),
	}
}

// RefinedBlocks returns the work of refining each block on so many tokens. The head comes last.
// Passes over the text use only the experts that a token is routed to, but all are quantized.
func RefinedBlocks(c model.Config, tokens int) []float64 {
	work, weight, token := make([]float64, c.Layers+1), Job{}.weightOps(), TokenOps(c)
	for _, m := range c.BranchModules() {
		passes := 2 * blockPasses * float64(tokens) * float64(c.ActiveWeights(m))
		work[m.Block] += (passes + weight*float64(m.Rows)*float64(m.Cols)) / token
	}
	if !c.TieEmbeddings {
		work[c.Layers] = weight * float64(c.Vocab) * float64(c.Hidden) / token
	}
	return work
}

// Refinement returns the work of one round that refines all of a job's results on so many tokens.
// They share the gradients, which are taken on half of the tokens.
func Refinement(c model.Config, job jobs.Run, tokens int) float64 {
	each := float64(JudgePasses * jobs.MinWindows * job.SeqLen)
	for _, block := range RefinedBlocks(c, tokens) {
		each += block
	}
	return GradientPasses*float64(tokens)/2 + float64(max(1, len(job.Sizes)))*each
}
