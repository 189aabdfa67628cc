// Package launch carries jobs out on a Temporal server: the user's own, the one that another
// command runs on the data folder, or one that it starts in this process, with workers.
//
// [Launcher.Execute] starts a planned job and follows it, also through the end of a server.
// [Launcher.PlanOrHandOver] gives a run to workers that share only a store, and
// [Launcher.RunWorker] and [Launcher.RunServer] are the commands that stay.
package launch
