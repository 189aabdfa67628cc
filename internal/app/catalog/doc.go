// Package catalog finds a job's directory and reads its state from there, without a server.
//
// A job's id follows from its settings, so equal work is found again: see [Catalog.Locate].
// [ReadRow] says whether a job is done or why it stands still, and [ReachedBy] how far a run has
// come. Only a server knows whether a job is at work, unless the library has [Claimed] it; package
// launch asks the server.
package catalog
