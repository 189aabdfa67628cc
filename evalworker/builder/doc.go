// Package builder compresses matrices in parallel and stores the resulting levels in a bank. It
// works from the Gram matrices of their inputs, which it also caches in the bank unless they are
// too large.
//
// Package level defines how a single level is built. Package evalworker decides which levels a run
// needs.
package builder
