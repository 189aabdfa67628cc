// Package prune sparsifies weight matrices. It chooses the weights to remove, and stores the others
// as a bitmask and 16-bit values. For structured pruning of channels and attention heads, see
// package nas.
//
//	spec, err := prune.Parse("sparsegpt-0.50")
//	size := spec.Bytes(rows, cols)                 // exact, before anything is built
//	packed, err := spec.Build(w, rows, cols, f)    // f: the module's obs.Factor
//
// Exactly round(s·rows·cols) weights are removed, with ties resolved by position, so a level has
// the same size in every module of a shape.
//
// Magnitude pruning removes the smallest weights of the whole matrix. SparseGPT (E. Frantar and D.
// Alistarh, SparseGPT: Massive Language Models Can Be Accurately Pruned in One-Shot, arXiv
// 2301.00774) removes in each block of 128 columns the weights with the smallest w²/U_jj², over all
// rows of the block, and lets the later columns absorb the error, including the error of rounding
// to 16 bits. Blocks share the removals by cumulative rounding. Wanda (M. Sun, Z. Liu, A. Bair and
// J. Z. Kolter, A Simple and Effective Pruning Approach for Large Language Models, arXiv
// 2306.11695) removes in each row the weights with the smallest |w|·‖x_j‖ and leaves the others
// unchanged.
//
// [LowRank] adds a low-rank correction to a sparse matrix.
//
// A level such as sparsegpt-2:4 keeps 2 of every 4 consecutive weights of a row, with any method.
//
// [Vocabulary] removes tokens from a whole model, before any matrix is calibrated.
//
// Build accepts any finite matrix; which modules to prune is the caller's decision.
package prune
