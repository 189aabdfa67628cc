// Package workflows defines the Temporal workflows that compress and fine-tune models.
//
//	in := payload.RunInput{Folder: folder, ID: id, Budget: job.Budget}
//	run, err := workflows.Start(ctx, client, in)
//	err = run.Get(ctx, &result)
//
// [Compress] executes a whole run, with [BuildBank] and [Search] as child workflows. [Finetune]
// trains a model, either on its own or as a child of a run that heals its results (fine-tunes them
// to recover quality). [Subnets] runs an architecture search, which consists of runs and
// fine-tuning jobs.
//
// The workflows only coordinate. The activities in package evalworker keep candidates, scores,
// weights and random state in the job's directory. A workflow history holds only steps, counters
// and at most 20 points of the Pareto front. The result does not depend on the number of workers,
// the order in which they finish, retries, pauses or crashes.
//
// The caller must start at least one worker with [NewWorker], register the activities on
// [EvalQueue] under the names in this package, and pass a directory path that is valid on every
// worker. If the workers share a store, the caller can pass a [payload.Submission] to [Compress]
// instead of a directory.
//
// Package evalworker also runs [Compress] in the calling process, without a server. Code here
// therefore starts coroutines, waits and reads the time through the internal package flow.
//
// Code here is replayed from history, so it reads no clock but [workflow.Now], uses no random
// numbers and ranges over no map. The tests replay the recorded histories in testdata, and
// workflowcheck checks the package.
package workflows
