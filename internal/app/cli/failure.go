package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/ui"
)

// failure is what a command with --json prints in place of its result.
type failure struct {
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
	Run      string `json:"run,omitempty"` // the job's id, whatever its kind
	Folder   string `json:"folder,omitempty"`
}

// reportFailure prints the error that has ended the command with an exit code.
func (s *session) reportFailure(err error, code int) {
	job := s.catalog.Current
	message := ui.OneLine(err)
	if code == exitInterrupted {
		message = ui.ErrInterrupted.Error()
	}
	if !strings.Contains(message, job.ID) {
		message = "job " + job.ID + ": " + message
	}
	switch {
	case errors.Is(err, ui.ErrInterrupted): // The command has already said how to continue.
	case s.Log != nil && code != exitInterrupted:
		s.Log.Error(message)
	default:
		s.Say("paretopress: %s", message)
	}
	wantsJSON := s.JSON || slices.Contains(s.Args, "--json") // Parsing stops at the first wrong flag.
	if wantsJSON && !s.PrintedJSON() {
		_ = s.PrintJSON(failure{message, code, job.ID, job.Folder}) // The exit code reports the failure anyway.
	}
}
