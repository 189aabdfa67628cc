// Package remote lets several machines work on the same job when they share only a store, such as
// an S3 bucket. The store holds:
//
//	objects/DIGEST    files of run directories and models
//	scores/DIGEST     scores, named as in a run directory
//	banks/ID/…        what a bank exchanges, see [bank.Remote]
//	runs/NAME         the [Header] of a run directory's journal
//	journals/NAME/N   what the Nth step has changed in the directory
//
// The machine that has the run directory executes the coordinating steps: it prepares the run,
// advances the search, selects results and writes the output. Other machines receive a parcel with
// the files that their step needs; the workflow knows only the parcel's digest. They work on that
// copy and return compressed matrices, KL costs and scores. Each result is named after its inputs,
// so no work is repeated and any worker can continue it.
//
// After each coordinating step, the changes to the run directory are appended to its journal. From
// the journal, any machine can build a [Replica] and continue the run. A run that was submitted to
// the workers exists only as its journal and such replicas.
package remote
