package catalog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows"
)

// Interrupted reports whether the user has interrupted the job in a folder.
func Interrupted(folder string) bool { return StopReason(folder) == StateInterrupted }

// States of a job that stands still.
const (
	StateInterrupted = jobdir.Interrupted // by Ctrl-C
	StateCancelled   = jobdir.Cancelled
	StateFailed      = jobdir.Failed
	StateKilled      = jobdir.Killed   // its process ended without a word
	StateDetached    = jobdir.Detached // it goes on in its store
	StateUnfinished  = "unfinished"    // nobody knows
)

// Standing are the states that the folder of a job tells, each by a file of that name.
var Standing = []string{StateInterrupted, StateCancelled, StateFailed, StateKilled, StateDetached}

// StopReason returns why the job in a folder stands still, as far as the folder tells, or "".
func StopReason(folder string) string {
	for _, state := range Standing {
		if Exists(filepath.Join(folder, state)) {
			return state
		}
	}
	return ""
}

// MarkStopped notes why the job in a folder stands still, or that it does not if state is "". A
// note takes the place of the one before by its name, for which a full disk has room.
func MarkStopped(folder, state string) error {
	noted := false
	for _, old := range Standing {
		if old == state {
			continue
		}
		var err error
		if from := filepath.Join(folder, old); state == "" || noted {
			err = durable.Remove(from)
		} else if err = durable.Rename(from, filepath.Join(folder, state)); err == nil {
			noted = true
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if state == "" || noted {
		return nil
	}
	return durable.Write(filepath.Join(folder, state), nil)
}

// MarkFailed notes that the job in a folder has failed and, if the disk has room for it, why.
func MarkFailed(folder string, cause error) error {
	err := MarkStopped(folder, StateFailed)
	if err == nil {
		why := ui.OneLine(cause)
		if !workflows.Resumable(cause) {
			why += forGood
		}
		_ = os.WriteFile(filepath.Join(folder, StateFailed), []byte(why), 0o644)
	}
	return err
}

// WhyFailed returns why the job in a folder has failed, or "" if the folder does not say that it
// has.
func WhyFailed(folder string) string {
	why, _ := os.ReadFile(filepath.Join(folder, StateFailed))
	return strings.TrimSuffix(string(why), forGood)
}

// forGood ends the reason of a failure that no retry mends.
const forGood = "\nAnother attempt fails alike.\n"

// FailedForGood reports whether the job in a folder has failed in a way that no retry mends.
func FailedForGood(folder string) bool {
	why, _ := os.ReadFile(filepath.Join(folder, StateFailed))
	return strings.HasSuffix(string(why), forGood)
}
