// Package quant makes quantized levels of linear modules.
//
//	spec, err := quant.Parse("gptq-3b-g64")
//	size := spec.Bytes(rows, cols)                 // exact, before anything is built
//	packed, err := spec.Build(w, rows, cols, f)    // f: the module's obs.Factor
//
// A [Spec] has integers of 2 to 8 bits with a scale and a zero for each group of consecutive
// columns of a row, or blocks of one of ggml's types. Other grids have types of their own.
// [Activations] are what the inputs of a module are rounded to.
//
// A weight is stored as q = clamp(round(w/s) + z, 0, 2^b-1) and decoded as s·(q-z). The grid of a
// group whose weights reach from min to max is the grid of GPTQ's quantizer:
//
//	asymmetric: min and max are widened to include 0, s = (max-min)/(2^b-1), z = round(-min/s)
//	symmetric:  s = 2·max|w|/(2^b-1), z = 2^(b-1)
//
// Scales are rounded to binary16 before weights are divided by them, and ties are rounded to even.
//
// Round-to-nearest (rtn) rounds each weight separately. GPTQ (arXiv 2210.17323) visits the columns
// in order, in blocks of 128, and lets the later ones absorb the error. It sets the grid of a group
// when it reaches the first column, from weights that have absorbed all earlier errors.
//
// The method actorder is GPTQ with the columns in the order of their inputs' size, on grids that
// are chosen before and have the least weighted error of a group. That order makes most of the
// difference to plain GPTQ, and those grids most of the one to programs whose grids reach from the
// smallest to the largest weight. Coordinate descent (cd) begins in the same way, and then refines
// codes and scales.
//
// A level with the name of a ggml type (q4_K, iq4_nl, mxfp4) is rounded without feedback, with the
// least squared error that a search finds. The prefix imatrix- weights the squares by the mean
// squares of the inputs; gptq- feeds errors back, 8 weights at a time where a code stands for
// several (iq3_s, …); cd- refines the others after that. Errors are measured on ggml's decoded
// weights.
//
// The prefix grid- chooses nothing: it finds the grid that weights lie on already; see [OnGrid].
package quant
