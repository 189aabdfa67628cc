// Package search chooses how to compress each part of a language model, either for one target size
// or for the whole Pareto front of size and quality. A unit is a part that is compressed on its
// own, such as a matrix. A level is one way to store a unit, such as a quantization type. A
// candidate assigns a level to every unit, and is scored on windows, which are token sequences of a
// fixed length.
//
//	job := search.Job{Space: space, Table: table, Target: target, SeqLen: 512, Windows: 80}
//	opt, err := search.New("guided", job)
//	for trials := opt.Ask(500_000); trials != nil; trials = opt.Ask(500_000) {
//		err = opt.Tell(score(trials))             // KL of each candidate on its windows
//	}
//	best := opt.Progress().Incumbents[0]
//
// The example Guided is a whole program: it opens a model, builds levels, makes the [Space] and the
// [Table], and scores trials with package engine. The package's other example needs no model.
//
// An [Optimizer] proposes trials, and the caller scores them. The package is pure: it has no IO, no
// clock and no goroutines, and every random number comes from a PCG that is part of the state. Its
// trials are a function of its [Job] and of the scores, whatever the order in which these arrive.
//
// The caller must:
//
//  1. Score all trials of a stage on their windows, with the same numerics.
//  2. Add every stage to an [Archive], in order, to get the front.
//  3. Score the results again on held-out text: the score that made a candidate win is biased.
//
// The method "guided" starts from the best candidate according to a [Table] of estimated KL costs,
// and improves it with gradients. If a trial has Slope set, its result must include gradients. The
// method "evopress" needs neither a table nor gradients. Package evalworker scores the trials of
// real runs.
package search
