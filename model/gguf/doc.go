// Package gguf reads and writes the GGUF container format, which holds key-value metadata and named
// tensors in ggml's types. Package model interprets the keys and tensor names.
//
//	f, err := gguf.Parse(data)
//	...
//	arch, err := f.String("general.architecture", "")
//
// Files are not trusted: errors name the invalid key or tensor, and memory stays in proportion to
// the file's size.
//
// https://github.com/ggml-org/ggml/blob/master/docs/gguf.md
package gguf
