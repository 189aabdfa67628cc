// Package model reads language models from Hugging Face checkpoints and GGUF files, and describes
// their configuration, layers and matrices. Package engine runs them.
//
//	ck, err := model.Open("SmolLM2-135M-Instruct.Q4_1.gguf") // or a Hugging Face checkpoint, or "builtin"
//	...
//	defer ck.Close()
//	for _, m := range ck.Config().Modules() { // linear modules: names, shapes, roles
//		t, err := ck.Tensor(m.Name)
//		...
//		t.DecodeRows(0, m.Rows, weights) // float32, row-major
//	}
//
// The supported model families are listed in docs/reference/families.md. Safetensors files may hold
// F64, F32, F16 or BF16 weights, the 4- and 8-bit weights of compressed-tensors, or the 4-bit
// weights of bitsandbytes. GGUF files may hold floating-point or quantized weights, and may be
// split into parts.
//
// [Open] returns [ErrUnsupported] for an unknown architecture or component. [OpenAny] also accepts
// models that can only be described as a list of matrices, such as GGUF files of other
// architectures. A truncated or inconsistent file gives [ErrMalformed]. No file causes a panic or
// uses memory out of proportion to its size.
//
// Units and tensors of the Llama family have Hugging Face's names, and all other families use
// ggml's: the same model has the same units whatever file it comes from.
//
// To add a family, describe it in a file like smollm3.go, and add it to the list in family.go.
package model

import ()
