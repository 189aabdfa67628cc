// Package catalog answers where a job lives and how far it has come, from folders alone.
//
// A job's id follows from its settings, so equal work is found again: see [Catalog.Locate].
// [ReadRow] says whether a job is done or why it stands still, and [ReachedBy] how far a run has
// come. Only a server knows whether a job is at work, unless the library has [Claimed] it; package
// launch asks the server.
package catalog
