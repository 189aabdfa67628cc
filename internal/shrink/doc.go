// Package shrink turns a language model into a much smaller one for a single task, by pruning it
// while it trains on the task's examples.
//
// [Plan] divides the work into rounds of stages. [Train] runs one stage, which reads a GGUF file and
// writes a smaller or better one. The stages of a round are independent of each other.
//
// Every KV head, MLP channel and hidden dimension has a gate between 0 and 1. The parameter budget
// falls at every step, and the gates of the least important parts move towards 0. A part whose
// importance rises meanwhile comes back. Parts at 0 are removed from the weights and from the
// optimizer's state, so that the steps get cheaper.
//
// Zhu and Gupta, To Prune, or Not to Prune, arXiv 1710.01878; Xia et al., Structured Pruning Learns
// Compact and Accurate Models, arXiv 2204.00408; Tang et al., DarwinLM, arXiv 2502.07780.
package shrink
