// Package llama implements [evaluator.Evaluator] with llama.cpp's libraries, so it works with any
// model and device that llama.cpp supports. It computes scores, second moments and Gram matrices of
// activations, and generates text. It cannot compute gradients.
//
// A child process for each device loads the model once, with floating-point weights, and each
// candidate overwrites those weights in place. Scores therefore come from dequantized weights, and
// do not include the activation quantization that a runtime applies to a quantized file. They
// depend on the version of llama.cpp and on the device.
package llama
