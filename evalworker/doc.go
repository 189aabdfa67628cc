// Package evalworker implements the steps of a compression run: it prepares the run directory,
// compresses matrices, scores candidates, advances the search and reports the Pareto front. Most
// programs should call Compress in the module's root package instead.
//
// Each step depends only on the run directory, and [Activities] wraps the steps for Temporal.
// Package workflows orders the steps, package search chooses the candidates, and
// evalworker/training does the fine-tuning.
//
// The steps delegate most of their work to subpackages:
//
//	inputs    opens and checks a job's model, texts and importance matrix
//	rundir    reads and writes a run directory
//	host      holds the loaded models and open banks
//	price     estimates the KL cost of each way to compress a matrix
//	results   chooses what is measured at the end, and derives front and report
//	front     reads the result and resolves names such as "best"
//	score     scores and exports one model without a search
//	remote    works with other machines through a store
//	forecast  estimates the time, memory and disk space of a run
//
// To run a job:
//
//	options := evalworker.Options{Slots: 2}
//	result, err := evalworker.RunLocal(ctx, folder, 0, options, nil) // without Temporal
//
//	w, err := evalworker.New(client, options) // with Temporal
//	err = w.Start()
//	defer w.Stop()
//
// Files appear atomically, and a file of the log never changes. So any step can be repeated, by
// another worker or after a crash, and a run resumes from its directory alone. Results depend only
// on the job, the model and the text, not on the number of workers, on batches or on interruptions.
//
// The caller must make sure that every worker finds the directory, model, text and bank at the same
// paths, and that only one program at a time advances a run.
package evalworker
