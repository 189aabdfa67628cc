package cli

// modelUsage describes the forms of a model reference.
const modelUsage = "Hugging Face folder, .gguf file, hf:owner/name[@revision][/file.gguf], or builtin"
