// Package cli holds the commands of paretopress, a file for each noun.
//
// The streams, arguments and environment of a command are injected, so that a test can run it as a
// shell would:
//
//	args := []string{"model", "info", "builtin"}
//	code := cli.Run(ctx, cli.Options{Args: args, Stdout: &out, Stderr: &err, Getenv: os.Getenv})
//
// Results go to standard output, progress and messages to standard error; exit.go decides the exit
// code. This package has flags, help and wiring. Package resolve completes a request into a job,
// catalog knows where it lives, launch carries it out, and ui and summary print.
package cli
