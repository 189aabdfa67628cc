// Package taskmodel prepares a model for learning a single task.
//
// [Design] and [Base.Write] make the base model, an uncut GGUF file with a minimal chat template
// and a vocabulary for the task. [Open] turns the examples into token sequences for that file and
// for all models that are trained from it.
//
// The vocabulary has the frequent tokens of the training examples, and two kinds of new tokens.
// A phrase is a piece of text that many answers have, such as a label, or a JSON key with its
// punctuation. A twin is a word's token without the leading space, so that a value after a
// quotation mark is split exactly as it is in the prompt. The model only has to write new tokens,
// so they need no merges, and runtimes need no changes.
package taskmodel
