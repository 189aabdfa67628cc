// Package refine improves a selected model by quantizing its matrices again, in model order and
// with the same quantization types. During the search, matrices are quantized independently so that
// they can be combined freely. Once the types are fixed, each matrix can compensate for the errors
// of earlier matrices, and each row for the errors of earlier rows.
//
// [Plan] decides which result of a run to refine and on how much calibration data, and keeps the
// better version. By default, a trial on the first blocks decides whether the rest is worth its time.
// [Do] executes the plan on any worker. [Work] refines a model without a run.
//
// [engine.Model.Retrace] and [engine.Model.OutputGrams] collect the statistics, and
// [builder.Builder.Refine] does the quantization.
package refine
