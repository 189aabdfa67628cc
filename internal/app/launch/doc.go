// Package launch runs jobs on a Temporal server. It uses the user's own server, joins one that
// another command runs for the same data directory, or starts one with workers in this process.
//
// [Launcher.Execute] starts a planned job and follows it, even if the server is replaced.
// [Launcher.PlanOrHandOver] submits a run to workers that share only a store. [Launcher.RunWorker]
// and [Launcher.RunServer] implement the long-running commands.
package launch
