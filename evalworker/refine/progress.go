package refine

import "github.com/paretopress/paretopress/workflows/payload"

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

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
