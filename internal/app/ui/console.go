package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"go.temporal.io/api/serviceerror"
	"golang.org/x/term"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Console is the streams and the environment of a command, or of a call of the library.
type Console struct {
	Stdout, Stderr io.Writer // for results; for messages and progress
	Getenv         func(string) string
	Terminal       bool         // Stderr may be drawn on
	JSON           bool         // results are printed as JSON
	Log            *slog.Logger // takes the messages in place of Stderr; may be nil
	// Watch takes all progress in place of Stderr, from any goroutine; may be nil.
	Watch func(step string, now payload.Progress)

	printedJSON bool
}

// ErrInterrupted ends a command that the user stopped. Nothing more is printed for it.
var ErrInterrupted = errors.New("interrupted")

// IsCanceled reports whether err is the end of a context, also where a call of the Temporal server
// reports it: such errors do not wrap [context.Canceled].
func IsCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.As(err, new(*serviceerror.Canceled))
}

// Say prints a message on standard error.
func (con *Console) Say(format string, args ...any) {
	if con.Log != nil {
		con.Log.Info(strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
		return
	}
	_, _ = fmt.Fprintf(con.Stderr, format+"\n", args...)
}

// PrintJSON prints v as the only result of a command.
func (con *Console) PrintJSON(v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	con.printedJSON = true
	_, err = con.Stdout.Write(append(b, '\n'))
	return err
}

// PrintedJSON reports whether the command has printed its result as JSON.
func (con *Console) PrintedJSON() bool { return con.printedJSON }

// OneLine is [fault.OneLine].
func OneLine(err error) string { return fault.OneLine(err) }

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// PrintUpdate prints the effect of an update.
func (con *Console) PrintUpdate(id, what string, control payload.Control, err error) error {
	if err != nil {
		return err
	}
	if con.JSON {
		return con.PrintJSON(control)
	}
	con.Printf("%s %s\n", id, what)
	return nil
}

// Step does a piece of work with a progress bar.
func (con *Console) Step(label string, do func(report payload.Reporter) error) error {
	return con.NotedStep(label, "", do)
}

// NotedStep is like [Console.Step], and shows a note when the work is done.
func (con *Console) NotedStep(label, note string, do func(report payload.Reporter) error) error {
	bar := con.NewProgress()
	defer bar.Close()
	err := do(bar.Reporter(label))
	if err == nil {
		bar.Finish(label, note)
	}
	return err
}

// OrInterrupted returns the error of a context that is done, and otherwise err.
func OrInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// Printf prints to the standard output. A reader that has gone is no error of the command.
func (con *Console) Printf(format string, args ...any) {
	_, _ = fmt.Fprintf(con.Stdout, format, args...)
}
