// Package evalworker implements the steps of a run: it prepares the run folder, builds missing
// levels, scores candidates, advances the search and reports the front. Each step is a function of
// the run folder; [Activities] wraps them for Temporal. The order of the steps belongs in package
// workflows, the choice of candidates in search, fine-tuning in evalworker/training.
//
// The steps are thin. Each subject has a package below this one:
//
//	inputs    opens and checks a job's model, texts and importance file
//	rundir    reads and writes a run folder
//	host      holds the loaded models and open banks
//	price     estimates what each level costs
//	results   chooses what is measured at the end, and derives front and report
//	front     is the result, and says what "best" means in it
//	score     scores and exports one model without a search
//	remote    works with other machines through a store
//	forecast  says what a run will take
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
// another worker or after a crash, and a run resumes from its folder alone. Results depend only on
// the job, the model and the text, not on the number of workers, on batches or on interruptions.
//
// The caller must make sure that every worker finds the folder, model, text and bank at the same
// paths, and that only one program at a time advances a run.
package evalworker
