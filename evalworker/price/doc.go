// Package price estimates how much KL divergence each level (such as a quantization type) adds when
// it is applied to each unit (such as a matrix). A knapsack solver uses the resulting table of KL
// costs to choose the configuration for a size.
//
// [Missing] lists the estimates that a bank lacks, [Measure] computes them and [Table] reads them.
// A run uses one of three methods: gradients on whole matrices, gradients on sampled rows or, if
// the evaluator has no gradients, scoring the model with errors in one group of matrices at a time.
//
// [SplitMemory] also estimates the cost of quantizing the KV cache, and divides a memory limit
// between the KV cache and the weights.
package price
