package jobs

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// The settings of nas that apply only with examples, and only without them.
var (
	withExamples    = strings.Fields("test prompt-field answer-field teacher time work fitness-command fitness-limit")
	withoutExamples = strings.Fields("text task seq-len max-windows widths groups objectives speed-command population " +
		"smallest method steps budget no-heal no-quantize bank")
)

// answersPlaceholder stands for the file of generated answers in a fitness command.
const answersPlaceholder = "{answers}"

// maxWork is the largest amount of training, in TFLOP. It would take a CPU core about a year.
const maxWork = 1e6

// HasExamples reports whether the job looks for a model for the task that its examples describe.
func (j Subnets) HasExamples() bool { return j.Examples != "" }

// Fitness returns a run with the job's fitness command, to which the same rules apply.
func (j Subnets) Fitness() Run { return Run{FitnessCommand: j.FitnessCommand} }

// CheckKeys returns an error if one of the settings that the user gave does not apply to the job.
func (j Subnets) CheckKeys(given []string) error {
	for _, key := range given {
		switch {
		case key == "examples" && !j.HasExamples():
			return fault.BadSetting(key, "the value is empty; give a file, or builtin")
		case j.HasExamples() && slices.Contains(withoutExamples, key):
			return fault.BadSetting(key, "this setting does not apply with --examples; leave it out")
		case !j.HasExamples() && slices.Contains(withExamples, key):
			return fault.BadSetting(key, "this setting needs --examples")
		}
	}
	return nil
}

// FileBytes returns the size limit of the final file of a job with examples, or 0 if it has none.
func (j Subnets) FileBytes() (int64, error) {
	if j.Size == "" {
		return 0, nil
	}
	bytes, err := ParseSize(j.Size)
	if err != nil {
		return 0, fault.Setting("size", "%w", err)
	}
	if bytes < 1 {
		return 0, fault.Setting("size", "%s is too small for any file; give a size such as 10MB", j.Size)
	}
	return bytes, nil
}

func (j Subnets) validateExamples() error {
	if _, err := j.FileBytes(); err != nil {
		return err
	}
	switch {
	case j.Time < 0:
		return fault.Setting("time", "%v, want more than 0, such as 2h", j.Time)
	case math.IsNaN(j.Work) || j.Work < 0 || j.Work > maxWork:
		return fault.Setting("work", "%v, want more than 0 and at most %.0f TFLOP", j.Work, maxWork)
	case j.Time != 0 && j.Work != 0:
		return fault.Setting("work", "--time also sets the amount of training; give only one of them")
	case j.FitnessLimit < 0, j.FitnessLimit > 0 && j.FitnessCommand == "":
		return fault.Setting("fitness-limit", "this timeout needs --fitness-command and must be more than 0")
	case j.Fitness().BringsCommand() && !strings.Contains(j.FitnessCommand, answersPlaceholder):
		return fault.Setting("fitness-command", "%q is not told which answers to score: add %s for their file",
			j.FitnessCommand, answersPlaceholder)
	}
	return cmp.Or(
		oneOf("search", cmp.Or(j.Search, "importance"), "importance", "evolution"),
		oneOf("numerics", j.Numerics, NumericsExact, NumericsFast),
	)
}

// CheckWorkerCommand returns an error unless a command line can serve run or nas.
func CheckWorkerCommand(line string) error {
	return CheckCommand(strings.ReplaceAll(line, answersPlaceholder, "{file}"))
}
