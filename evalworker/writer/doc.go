// Package writer writes a candidate as a model that runtimes can load, and reads it back before
// moving it to its final path. It decides which existing files may be replaced. It also writes the
// model card and, if a fine-tuning result cannot be merged into the compressed weights, an adapter.
//
// Package export implements the file formats.
package writer
