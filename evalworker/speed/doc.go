// Package speed measures inference speed. [Bench] measures how fast this machine evaluates a model.
// [Levels] measures the time per token for each compression level in a search space.
//
// Package evalworker decides how a run uses these times.
package speed
