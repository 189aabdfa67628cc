// Package taskquant sets up the ordinary run that quantizes a task model. Such a model has only
// seen single examples, whose answers may have tokens that no text is tokenized into, so the run
// calibrates on the token sequences of training examples.
package taskquant

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Sequences gives the token sequences of the training examples, in a random order.
type Sequences interface {
	Sizes() (training, validation int)
	// Training returns an example and the length of its prompt. A nil rng turns augmentation off.
	Training(i int, rng *rand.Rand) (tokens []int32, prompt int)
}

const (
	calibrationTokens = 4096
	minWindows        = 16   // for calibration, however long the examples are
	sampledExamples   = 2048 // from which the windows are taken
)

// types are the quantization types that the run may choose. All of them fit rows of any multiple of
// 32 weights.
var types = []string{"q8_0", "q5_0", "iq4_nl", "mxfp4"}

// WriteCalibration writes training examples to a JSONL file as [corpus.Sequence] records. All
// windows are as long as the longest sequence, so the longest quarter of the examples is left out.
func WriteCalibration(path string, data Sequences) error {
	training, _ := data.Sizes()
	if training == 0 {
		return errors.New("there are no training examples to calibrate the quantization on")
	}
	var sequences []corpus.Sequence
	var lengths []int
	for i := range min(training, sampledExamples) {
		tokens, prompt := data.Training(i, nil)
		sequences = append(sequences, corpus.Sequence{Tokens: tokens, Prompt: prompt})
		lengths = append(lengths, len(tokens))
	}
	slices.Sort(lengths)
	seqLen := lengths[len(lengths)*3/4]
	sequences = slices.DeleteFunc(sequences, func(s corpus.Sequence) bool { return len(s.Tokens) > seqLen })
	windows := max(minWindows, min(len(sequences), calibrationTokens/seqLen))
	return durable.WriteFrom(path, func(w io.Writer) error {
		lines := json.NewEncoder(w)
		// A run calibrates on the first two of every four records. The other two come from the far
		// end of the list, so that a task with few examples still calibrates on all of them.
		for i := range 2 * windows {
			at := (i/4*2 + i%2) % len(sequences)
			if i%4 >= 2 {
				at = len(sequences) - 1 - at
			}
			if err := lines.Encode(sequences[at]); err != nil {
				return err
			}
		}
		return nil
	})
}

// Run returns the job that quantizes a 16-bit task model to a GGUF file of at most so many bytes.
// calibration is a file from [WriteCalibration]. Start the job as a quick run without a check. Its
// bank lies in its run directory, and is removed with that.
func Run(model, calibration string, bytes int64) (jobs.Run, error) {
	seqLen, err := longestSequence(calibration)
	if err != nil {
		return jobs.Run{}, fmt.Errorf("calibration data %s: %w", calibration, err)
	}
	job := jobs.Run{
		Model: model, Text: calibration, SeqLen: seqLen,
		CalibrationTokens: int64(max(calibrationTokens, minWindows*seqLen)),
		Deployable:        jobs.DeployableGGUF, Target: fmt.Sprintf("size=%d", bytes),
		Types: slices.Clone(types), QuantMethod: jobs.QuantCD,
		Device: jobs.DeviceNone, Refine: jobs.RefineNone, Fold: jobs.FoldNone,
	}
	job.SetNew(false)
	return job, job.Validate()
}

// longestSequence returns the largest number of tokens in a record of a calibration file.
func longestSequence(path string) (longest int, err error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	for lines := json.NewDecoder(file); lines.More(); {
		var s corpus.Sequence
		if err := lines.Decode(&s); err != nil {
			return 0, err
		}
		longest = max(longest, len(s.Tokens))
	}
	return longest, nil
}
