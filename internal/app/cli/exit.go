package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/paretopress/paretopress/internal/app/publish"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/workflows"
)

// Exit codes that scripts rely on. [exitCode] decides which one an error gets; a new one needs its
// row in exitCodes and in docs/reference/exit-codes.md.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitChanged     = 3
	exitNothingNew  = 4
	exitLater       = 75 // EX_TEMPFAIL of sysexits(3)
	exitInterrupted = 130
)

// exitCodes says what the codes mean, for --help and the manual page.
var exitCodes = []struct {
	code    int
	meaning string
}{
	{exitOK, "success, or the job had already finished"},
	{exitFailed, "failed: fix the problem that the message names"},
	{exitUsage, "invalid usage, or an interrupted job needs --resume"},
	{exitChanged, "the model, text or task of a run has changed since the run started"},
	{exitNothingNew, "publish had nothing to write or upload, or --stale found no outdated collection"},
	{exitLater, "a server was unreachable or busy: try again later"},
	{exitInterrupted, "interrupted by Ctrl-C or SIGTERM (worker and server exit with 0 on SIGTERM)"},
}

// exitCode returns the exit code for the error that ended a command in ctx.
func exitCode(ctx context.Context, err error) int {
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, ui.ErrInterrupted), ctx.Err() != nil && ui.IsCanceled(err):
		return exitInterrupted
	case errors.Is(err, fault.ErrUsage):
		return exitUsage
	case errors.Is(err, fault.ErrChanged) || workflows.Changed(err):
		return exitChanged
	case errors.Is(err, publish.ErrNothingNew):
		return exitNothingNew
	case resolve.MayPass(err):
		return exitLater
	}
	return exitFailed
}

// exitHelp returns the exit codes as lines of help, each after the given indentation.
func exitHelp(indent string) string {
	var b strings.Builder
	for _, c := range exitCodes {
		fmt.Fprintf(&b, "%s%-4d %s\n", indent, c.code, c.meaning)
	}
	return b.String()
}
