// Package obs implements the core of the methods of the Optimal Brain Surgeon family: it replaces
// the weights of a linear module column by column and lets the remaining columns absorb the error.
// Which values replace the weights is up to packages prune and quant.
//
//	f, err := obs.New(gram, cols, tokens)     // once for all levels of all modules with this input
//	if f.Failure() != nil { … }               // no error is fed back: tell the user
//	f.Sweep(panels, span, strategy)           // strategy chooses what is stored: SparseGPT, GPTQ
//
// For the rows w of a weight matrix and inputs x the error of the output is Δw·H·Δwᵀ with H =
// (2/N)·Σ x·xᵀ. When column j becomes q_j, the best that the later columns can do is w[j:] -= (w_j
// - q_j)/U_jj · U[j,j:], where UᵀU = H⁻¹ and U is upper triangular. U does not depend on the
// weights or on what is stored, so one factor serves every level.
//
// [Factor.SweepGroups] and [Factor.Descend] do the same for groups of neighboring columns. They also
// work with a [LowRank] in place of the Gram matrix, in time and memory that are linear in the width.
//
// The caller owns the matrices: [Factor.Sweep] replaces the weights in its argument by the stored
// ones. Weights must be finite (see [Finite]); [New] checks the Gram matrix. Everything runs on the
// calling goroutine, and a Factor is safe for concurrent use.
//
// B. Hassibi and D. Stork, Second order derivatives for network pruning: Optimal Brain Surgeon,
// 1992; E. Frantar and D. Alistarh, Optimal Brain Compression, arXiv 2208.11580; the column order
// and the Cholesky form come from GPTQ, arXiv 2210.17323, and SparseGPT, arXiv 2301.00774.
package obs
