// Package export writes compressed models in the formats that runtimes load: GGUF files for
// llama.cpp ([GGUF], [GGUFAdapter]), Hugging Face checkpoints for transformers and vLLM
// ([HuggingFace]), and MLX models. Package model reads models.
//
//	res, err := export.GGUF("model.gguf", ck, candidate, export.GGUFOptions{})
//
// A candidate that a runtime cannot load is refused, with an error that names the nearest one that
// loads. [GGUFBytes], [HFBytes] and [HFPlan] return the exact sizes in advance.
//
// Files and directories are written under a temporary name, synced, and renamed when they are
// complete. An existing file is never replaced.
package export
