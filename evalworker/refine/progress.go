package refine

import (
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The time that a step of refinement takes for a token, relative to the time to score that token.
const (
	writingPasses  = 4
	gradientPasses = 3.5
	blockPasses    = 5
	judgePasses    = 4 // The original, the unrefined and the refined model are scored.
)

// The steps whose work a [meter] adds up.
const (
	stepWriting = iota
	stepGradients
	stepBlocks
	stepJudging
	steps
)

// meter reports all steps of a refinement on one scale that is proportional to time. Its unit is the
// time to score a token.
type meter struct {
	report      payload.Reporter
	prefix      string // begins every note
	done, total [steps]float64
}

// at reports that a fraction of a step is done. Passing through finished blocks again is no setback.
func (m *meter) at(step int, fraction float64, note string) {
	m.done[step] = max(m.done[step], fraction*m.total[step])
	m.say(note)
}

// say reports a note without any advance. Several threads may call it at once.
func (m *meter) say(note string) {
	m.report(payload.Progress{Done: int64(sum(m.done[:])), Total: int64(sum(m.total[:])), Unit: payload.UnitWork, Note: m.prefix + note})
}

// blockWork returns the work of refining each block on so many tokens. The head comes last. Passes
// over the text use only the experts that a token is routed to, but all experts are quantized.
func blockWork(c model.Config, tokens int) []float64 {
	head := float64(c.Vocab) * float64(c.Hidden)
	work, active := make([]float64, c.Layers+1), head
	for _, m := range c.BranchModules() {
		used := float64(c.ActiveWeights(m))
		work[m.Block] += blockPasses * float64(tokens) * used
		work[m.Block] += results.BuiltTokens * float64(m.Rows) * float64(m.Cols)
		active += used
	}
	if !c.TieEmbeddings {
		work[c.Layers] = results.BuiltTokens * head
	}
	for i := range work {
		work[i] /= active
	}
	return work
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
