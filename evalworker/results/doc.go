// Package results decides which models are measured on held-out text at the end of a run, and
// derives the Pareto front and the report from their scores.
//
// [Choose] picks the finalists and their baselines within a token budget. [Derive] writes
// front.json, evaluations.jsonl, configs/ and report.html. To add a baseline, write a file like
// owl.go and add a role in finalists.go.
package results
