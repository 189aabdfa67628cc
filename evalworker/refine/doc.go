// Package refine rounds the matrices of a finished mix again, in the order of the model and in the
// same types. Levels in a run's bank are independent of each other, so that a search can mix them.
// Once the mix is fixed, each matrix can make up for the errors of those before it, and each row
// for the errors of earlier rows.
//
// [Plan] says which answer of a run to refine on how much text, and keeps the better form. [Do]
// carries that out on any worker. [Work] is the same without a run.
//
// The arithmetic is elsewhere: the sums in [engine.Model.Retrace] and [engine.Model.OutputGrams],
// the rounding in [builder.Builder.Refine].
package refine
