package shrink

import (
	"math/rand/v2"
	"slices"
)

// Data holds the examples of a task as tokens. A sequence consists of a prompt, the answer and the
// end token, and prompt is the number of tokens in the prompt.
type Data interface {
	Sizes() (training, validation int)
	// Training returns a random variation of a training example, or the example itself if rng is nil.
	Training(i int, rng *rand.Rand) (tokens []int32, prompt int)
	Validation(i int) (tokens []int32, prompt int)
}

// batch is a list of sequences without padding. Only their answers count in the loss.
type batch struct {
	sequences [][]int32
	targets   [][]int32
	tokens    int
}

// add appends a sequence. Its end token is only predicted, so the model does not have to read it.
func (b *batch) add(tokens []int32, prompt int) {
	targets := append(slices.Repeat([]int32{-1}, prompt-1), tokens[prompt:]...)
	b.sequences, b.targets = append(b.sequences, tokens[:len(targets)]), append(b.targets, targets)
	b.tokens += len(targets)
}

// stream is the endless sequence of training examples, shuffled anew for each epoch. An example
// depends only on the seed and its position, so a training can resume anywhere.
type stream struct {
	data  Data
	seed  uint64
	epoch int
	order []int // of that epoch
}

func (s *stream) batch(first, n int) (b batch) {
	count, _ := s.data.Sizes()
	for at := first; at < first+n; at++ {
		if epoch := at / count; s.order == nil || epoch != s.epoch {
			s.epoch, s.order = epoch, rand.New(rand.NewPCG(s.seed, uint64(epoch))).Perm(count)
		}
		b.add(s.data.Training(s.order[at%count], rand.New(rand.NewPCG(^s.seed, uint64(at)))))
	}
	return b
}
