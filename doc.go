// Package paretopress compresses language models: a model goes in, and the best files of some sizes
// come out, with the front of sizes and qualities that they were chosen from.
//
// [Compress] is the command paretopress run as a function, and writes the same bytes. [Evaluate]
// measures how close a model is to another, and [Check] whether a file answers as its original
// does. None of them needs a Temporal server, and this package does not compile one.
//
// llama.cpp's libraries, where they are found, run in a child process, so that a crash in them does
// not end the program. That child is the program itself, started with the one argument
// "llama-child". This package serves it from an init function, before main is called.
package paretopress
