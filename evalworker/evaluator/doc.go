// Package evaluator scores compressed versions of a model. The [Evaluator] interface does the
// computation, with either the built-in engine or llama.cpp. A [Pool] keeps models loaded and
// caches the predictions of the uncompressed models within a memory budget. Each loaded model
// occupies a [Slot], which assembles compressed variants from the levels in a bank.
//
// Packages evalworker and evalworker/training choose the candidates and store their scores.
package evaluator
