// Package training fine-tunes a compressed model. It keeps its state in a directory, so training
// can be interrupted and resumed at any step.
//
// [NewPlan] estimates the size and cost of a job. [Prepare] evaluates the model and records the
// job's inputs. [Run] trains from the last checkpoint. [Finish] writes the weight changes as a
// [Delta] and evaluates the model with them.
//
// Package sparseft has the optimizer and selects the trainable weights. Package internal/jobs
// defines the user's options.
package training
