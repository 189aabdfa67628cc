// Package remote lets machines that share only a store work on the same runs and trainings. The
// store holds:
//
//	objects/DIGEST    files of run folders and models
//	scores/DIGEST     scores, named as in a run folder
//	banks/ID/…        what a bank exchanges, see [bank.Remote]
//	runs/NAME         the [Header] of a run folder's journal
//	journals/NAME/N   what the Nth step has changed in the folder
//
// The machine that has a run folder carries out what decides: prepare, advance, choose, report,
// write. The others get what a step of theirs needs of the folder as a parcel, whose digest is all
// that a workflow knows, work on a copy of the folder, and give back levels, costs and scores.
// Those are named by what they were made from, so that nothing is done twice and any worker can go
// on.
//
// After each step that decides, the changes of the folder go into its journal, from which any
// machine can make a [Replica] and go on. A run that was handed to the workers has no other folder.
package remote
