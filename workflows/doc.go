// Package workflows holds the Temporal workflows that compress a model and the payload types of
// their activities.
//
//	in := payload.RunInput{Folder: folder, ID: id, Budget: job.Budget}
//	run, err := workflows.Start(ctx, client, in)
//	err = run.Get(ctx, &result)
//
// [Compress] carries out a whole run, with [BuildBank] and [Search] as child workflows; [Finetune]
// carries out a training, alone or as a child of a run that heals points of its front; [Subnets]
// carries out a search for subnetworks, whose steps are runs and trainings. All are thin
// coordinators: candidates, scores, weights and random state live in the folder of the run or
// training, where the activities of package evalworker keep them; a history holds steps, counters
// and a front of at most 20 rows. The result depends on the folder alone, never on the number of
// workers, the order in which they finish, retries, pauses or crashes.
//
// The caller provides at least one worker made by [NewWorker], activities registered under the
// names of this package on [EvalQueue], and a folder path that is valid on every worker. A
// program without folders hands [Compress] a [payload.Submission], for workers that have a store.
//
// Code here is replayed from history, so it reads no clock but [workflow.Now], uses no random
// numbers and ranges over no map. The tests replay the recorded histories in testdata, and
// workflowcheck checks the package.
package workflows
