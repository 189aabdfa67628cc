// Package modeltest creates tiny random models for tests, as valid or invalid Hugging Face
// checkpoints and GGUF files. Tests of real inference use the model in package builtin.
package modeltest
