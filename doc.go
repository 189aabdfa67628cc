// Package paretopress quantizes and prunes language models. Given a model and a file size or memory
// limit, it chooses how to compress each matrix so that the result stays close to the original, and
// writes a model for llama.cpp, MLX, vLLM or transformers.
//
// [Compress] does the work of the command "paretopress run". [Forecast] estimates its time and disk
// space in advance, and [Remove] deletes a run afterwards. [Evaluate] measures the KL divergence
// between two models, and [Check] compares their answers. [Specialize] trains the smallest model
// that does one task. None of them needs a Temporal server.
//
// # The child process
//
// If llama.cpp's libraries are installed, they run in a child process, so that a crash in them
// cannot end your program. The child is your own executable, started with the single argument
// "llama-child". An init function of this package handles that argument and exits before main runs.
package paretopress
