// Command paretopress finds the best compressed versions of a language model, one for every size.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/paretopress/paretopress/internal/app/cli"
	"github.com/paretopress/paretopress/internal/machine"
)

func main() {
	limitHeap(os.Getenv)
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		if <-signals == syscall.SIGTERM {
			cancel(cli.ErrTerminated)
		}
		cancel(nil)
	}()
	// A second Ctrl-C ends the process at once, but not the twin of the first that timeout and
	// others send to the whole group: the process then has not stored yet that it was interrupted.
	context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, func() { signal.Stop(signals) }) })
	os.Exit(cli.Run(ctx, cli.Options{Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv}))
}

// limitHeap has the garbage collector run more often when the memory is in use that this process may
// take, unless GOMEMLIMIT says otherwise; --max-memory sets another limit. By default Go lets the heap
// double, which for a model with 8 billion weights is more than 24 GB.
func limitHeap(getenv func(string) string) {
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(machine.Allowance())
	}
}
