// Package quant quantizes weight matrices.
//
//	spec, err := quant.Parse("gptq-3b-g64")
//	size := spec.Bytes(rows, cols)                 // exact, before anything is built
//	packed, err := spec.Build(w, rows, cols, f)    // f: the module's obs.Factor
//
// A [Spec] describes either one of ggml's quantization types, or integers of 2 to 8 bits with a
// scale and a zero point for each group of consecutive weights in a row. Other quantization grids
// have their own Go types. [Activations] describes how a module's inputs are quantized.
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
// The method actorder is GPTQ with two changes. It visits the columns in order of their activation
// magnitude, which accounts for most of its gain over plain GPTQ. It also chooses each group's grid
// in advance to minimize the weighted error, which accounts for most of its gain over tools that
// use min-max grids. Coordinate descent (cd) starts in the same way, and then refines the integers
// and scales.
//
// The plain name of a ggml type (q4_K, iq4_nl, mxfp4) selects a search for the least squared error,
// without error feedback. The prefix imatrix- weights the errors by the mean squared activations.
// The prefix gptq- adds error feedback; for types in which one code stands for several weights,
// such as iq3_s, it works on 8 weights at a time. The prefix cd- adds coordinate descent after
// that. In the third edition, it sweeps the columns in groups and chooses each scale when it reaches
// its columns; see [obs.Factor.SweepGroups]. Errors are measured on the weights as ggml decodes them.
//
// The prefix grid- recovers the grid of weights that are already quantized; see [OnGrid].
package quant
