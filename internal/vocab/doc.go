// Package vocab removes tokens from a model's files, and maps between the two vocabularies.
// Package prune decides which tokens are wanted.
//
// A GGUF file becomes a smaller GGUF file, and a checkpoint a smaller checkpoint. The rows of the
// kept tokens are copied byte for byte and keep their order. No model family has to be known for
// that, and every later step simply sees a smaller model.
//
// The pruned model predicts the original's distribution, renormalized over the kept tokens. It is
// therefore also the teacher for the KL divergence over those tokens.
package vocab
