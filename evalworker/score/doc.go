// Package score works on a single model, without a search. It evaluates the model on text or on
// multiple-choice questions, exports it, and computes its importance matrix.
//
// The model may be a result of a finished run. Package writer writes the exported files.
package score
