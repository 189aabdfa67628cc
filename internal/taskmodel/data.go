package taskmodel

import (
	"math/rand/v2"
	"slices"

	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// Data gives the examples of a task as token sequences. A sequence has the tokens of the prompt,
// those of the answer, and the end token. Data is safe for concurrent use.
type Data struct {
	encoder              *encoder
	swapper              swapper
	training, validation []sample
	context              int
}

// Open encodes examples for the GGUF file at path, which is their base model or was trained from
// it. The file does not stay open.
func Open(path string, set *examples.Set) (*Data, error) {
	ck, err := model.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = ck.Close() }() // The file is only read.
	v, err := ck.Vocabulary()
	if err != nil {
		return nil, err
	}
	if v.BOS < 0 || v.EOS < 0 || !slices.Contains(v.Tokens, controlToken(separator)) {
		return nil, fault.Job("%s lacks the vocabulary for these examples: start a new job", path)
	}
	all, format, err := prepare(set, v.ChatTemplate, v.Tokens[v.EOS].Text)
	if err != nil {
		return nil, err
	}
	n := len(set.Training)
	d := &Data{training: all[:n], validation: all[n:][:len(set.Validation)], context: ck.Config().MaxPositions}
	d.swapper = newSwapper(d.training)
	d.encoder, err = newEncoder(v, format)
	return d, err
}

// prepare returns a sample for each of [examples.Set.All], and the format of the training answers.
// end is the text of the end token.
func prepare(set *examples.Set, template, end string) ([]sample, *format, error) {
	all, err := render(set.All(), template, end)
	if err != nil {
		return nil, nil, err
	}
	f := learnFormat(set.Training, all[:len(set.Training)])
	f.slots.mark(all[len(set.Training):])
	return all, f, nil
}

// Sizes returns the numbers of training and validation examples.
func (d *Data) Sizes() (training, validation int) { return len(d.training), len(d.validation) }

// Training returns the sequence of training example i, and the number of tokens of its prompt. The
// example is augmented unless rng is nil.
func (d *Data) Training(i int, rng *rand.Rand) (tokens []int32, prompt int) {
	s := d.training[i]
	switch {
	case rng == nil:
	case d.encoder.format.closed:
		s = dropWords(s, rng)
	default:
		s = d.swapper.swap(i, s, rng)
	}
	tokens, prompt = d.encoder.sequence(s)
	if len(tokens) > d.context {
		return d.encoder.sequence(d.training[i])
	}
	return tokens, prompt
}

// Validation returns the sequence of validation example i, and the number of tokens of its prompt.
func (d *Data) Validation(i int) (tokens []int32, prompt int) {
	return d.encoder.sequence(d.validation[i])
}
