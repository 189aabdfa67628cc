// Package check tests whether a compressed model answers prompts as its original does.
//
// The KL divergence on a text cannot show this. A file with a low KL divergence may still have a
// broken chat template, lack its end-of-sequence token, or loop once it reads its own output. A
// check therefore sends prompts through the chat templates of both models and generates answers in
// a real runtime.
//
// It compares the length of the answers, whether they and their reasoning end, whether they repeat
// themselves, whether tool calls are complete, and how often the compressed model would choose a
// different token. It also measures the KL divergence at a short and a long context length, and
// counts the questions of a task whose answer changes. A test that the original also fails is
// reported as not tested.
//
// Decoding is greedy, so the answers differ only where the models do.
package check
