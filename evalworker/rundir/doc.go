// Package rundir reads and writes a run directory: the inputs that the run is pinned to, the steps
// of its search, and their scores.
//
//	r, err := rundir.Open(folder)
//	ask, err := r.ReadAsk(rundir.StepFile(3))
//
// Files appear atomically, and a step never changes once it is written. The package loads no model
// and knows neither Temporal nor the store. The names of the files are listed in package jobdir.
package rundir
