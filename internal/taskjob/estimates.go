package taskjob

import (
	"time"

	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/model"
)

// Rough costs of the steps besides training. They are given as the training work that takes as long,
// so that one measured speed converts them all.
const (
	parametersPerByte = 8 / 4.5 // of a quantized file
	quantizeWork      = 1.5e5   // FLOP for each parameter
	generateWork      = 4       // FLOP for each parameter and token; small batches are inefficient
	stepOverhead      = time.Second
)

func (p *Plan) duration(work float64) time.Duration {
	return stepOverhead + time.Duration(work/p.Speed*float64(time.Second))
}

// teacherWork includes the system prompt and the tools, which only the teacher reads.
func (p *Plan) teacherWork(teacher model.Config, set *examples.Set) float64 {
	const bytesPerToken, templateAndAnswer = 4, 40 // The second is a guess, in tokens.
	tokens := p.Base.Tokens + float64(templateAndAnswer+(len(set.System)+len(set.Tools))/bytesPerToken)
	return generateWork * float64(teacher.Parameters()) * float64(p.Unanswered) * tokens
}

func (p *Plan) quantizeTime(s shrink.Stage) time.Duration {
	return p.duration(quantizeWork * parametersPerByte * float64(s.Bytes))
}

func (p *Plan) scoreTime(s shrink.Stage) time.Duration {
	tokens := float64(p.Validation+p.Test) * p.Base.Tokens
	return p.duration(generateWork * parametersPerByte * float64(s.Bytes) * tokens)
}

// Work returns the floating-point operations of all stages.
func (p *Plan) Work() float64 { return shrink.Work(p.Rounds...) }

// Memory estimates the bytes of memory that the largest stage needs.
func (p *Plan) Memory() (bytes int64) {
	for _, stage := range p.stages() {
		bytes = max(bytes, stage.Memory)
	}
	return bytes
}

// Disk estimates the most bytes that the job's directory holds at once, with one worker.
func (p *Plan) Disk() int64 {
	// A checkpoint has weights and two moments in 32 bits, and exists twice while it is replaced.
	bytes := 2*min(12*p.Parameters, p.Memory()) + 2*p.Parameters
	for _, stage := range p.stages() {
		bytes += stage.Bytes + int64(2*parametersPerByte*float64(stage.Bytes))
	}
	return bytes
}

// Takes estimates the time of the whole job on the machine that planned it.
func (j *Job) Takes() (total time.Duration) {
	for _, step := range j.Steps() {
		total += step.Takes
	}
	return total
}
