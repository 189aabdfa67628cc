// Package search finds the best compression level for each unit of a language model, for one size
// of the model or for the whole front of sizes.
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
// Method guided begins with the best candidate by a [Table] of costs from gradients, and takes
// steps by gradients from there: a trial with Slope set wants them in its result. Method evopress
// needs neither. Scoring belongs in evalworker.
package search
