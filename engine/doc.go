// Package engine is the built-in engine, which runs transformer models on the CPU. It scores
// compressed versions of a model and returns log-likelihoods, KL divergences, gradients and Gram
// matrices.
//
//	ck, err := model.Open("SmolLM2-135M-Instruct.Q4_1.gguf") // or a Hugging Face checkpoint, or "builtin"
//	...
//	defer ck.Close()
//	tok, err := ck.Tokenizer()
//	...
//	m, err := engine.Load(ck, engine.Options{})
//	...
//	defer m.Close()
//	window := tok.Encode(text)[:512]
//	outcomes, err := m.Score(ctx, [][]int32{window}, nil, []model.Variant{nil}, nil)
//	score := outcomes[0].Windows[0]
//	fmt.Println(score.NLL / float64(score.Tokens)) // nats per token
//
// Package model describes a model's structure and files, and internal/kernel has the arithmetic
// kernels. Package search decides which versions to score.
//
// The caller must:
//   - Keep a [model.Checkpoint] open, and its files unchanged, as long as a tensor or a model of it is in
//     use: weights are mapped, not copied. A mapped file that another process truncates kills this
//     one when it is read.
//   - Use a [Model] from one goroutine at a time. Checkpoints, tensors and tokenizers are safe for
//     concurrent use.
//
// Vaswani et al., Attention Is All You Need, arXiv 1706.03762; Touvron et al., Llama 2, arXiv
// 2307.09288.
package engine
