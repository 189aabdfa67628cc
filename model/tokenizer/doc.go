// Package tokenizer encodes text like the reference implementation (Hugging Face tokenizers), and
// converts tokenizers between tokenizer.json, SentencePiece's tokenizer.model and the metadata of
// GGUF files.
//
//	t, err := tokenizer.Parse(data) // a tokenizer.json
//	...
//	ids := t.Encode(text)
//
// A [Vocabulary] is the file-independent form of a tokenizer: [Folder] and [GGUF] read it, its
// methods write it. Tokenizers with unsupported features are refused when they are read.
//
// This package does not apply chat templates or split text into sequences.
package tokenizer
