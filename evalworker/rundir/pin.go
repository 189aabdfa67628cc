package rundir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// Pin removes what crashes left in the folder and writes the inputs that the run is pinned to.
// files holds copies of the files that the job names, by their names in the folder; nil content
// stands for no file. If the folder is pinned to other inputs, the error matches
// [fault.ErrChanged].
func (r *Run) Pin(split corpus.Split, files map[string][]byte) error {
	if err := sweep(r.Folder); err != nil {
		return err
	}
	err := r.publish(split, files)
	if !errors.Is(err, durable.ErrConflict) {
		return err
	}
	if changed := r.changed(r.retokenized(split)); changed != nil {
		return changed
	}
	return fault.Mark(fault.ErrChanged, fmt.Errorf("evalworker: the model, text or job has changed since the run in %s began: %w", r.Folder, err))
}

// publish writes the files of [Run.Pin]. prepared.json comes last, so that if it exists, the other
// files do as well.
func (r *Run) publish(split corpus.Split, files map[string][]byte) error {
	for _, part := range []struct {
		name    string
		windows corpus.Windows
	}{{PartCalibration, split.Calibration}, {PartSearch, split.Search}, {PartHeldOut, split.HeldOut}} {
		if err := durable.Publish(filepath.Join(r.Folder, jobdir.Tokens, part.name), part.windows.Encode()); err != nil {
			return fmt.Errorf("evalworker: %w", err)
		}
	}
	for name, data := range files {
		if data == nil {
			continue
		}
		if err := durable.Publish(filepath.Join(r.Folder, name), data); err != nil {
			return fmt.Errorf("evalworker: %w", err)
		}
	}
	if err := durable.PublishJSON(r.Folder, jobdir.Space, r.Space); err != nil {
		return err
	}
	return durable.PublishJSON(r.Folder, jobdir.Prepared, r.Prepared)
}

// sweep removes the temporary files that crashes left behind in a run folder.
func sweep(folder string) error {
	for _, dir := range []string{".", jobdir.Tokens, jobdir.Log, jobdir.Scores, jobdir.Configs} {
		if err := durable.Sweep(filepath.Join(folder, dir), durable.StaleAfter); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("evalworker: %w", err)
		}
	}
	return nil
}

// input is one of the inputs that a run is pinned to, in a form for users.
type input struct {
	what, value string
	file        string // whose digest the value is; empty: the value itself says enough
}

// windowsInput is the first input that depends on how the text is tokenized.
const windowsInput = "windows to calibrate, search and test on"

// inputs lists the inputs of a run, causes before their consequences.
func (r *Run) inputs() []input {
	p := r.Prepared
	operators := ""
	if p.Bank != nil {
		operators = p.Bank.Operators
	}
	var list []input
	for _, in := range r.Job.Inputs() {
		list = append(list, input{in.What, *p.Digests()[in.Key], *in.Path})
	}
	list = append(list, []input{
		{what: "seq-len", value: fmt.Sprint(p.SeqLen)}, {what: "numerics", value: p.Numerics},
		{what: windowsInput, value: fmt.Sprint(len(p.Calibration), len(p.Search), len(p.HeldOut))},
		{what: "the space", value: r.Space.Kind}, {what: "the number of units", value: fmt.Sprint(len(r.Space.Units))},
	}...)
	each := func(what string, format func(search.Choice) string) {
		for _, u := range r.Space.Units {
			var levels []string
			for _, l := range u.Levels {
				levels = append(levels, format(l))
			}
			list = append(list, input{what: what + " of " + u.Name, value: strings.Join(levels, " ")})
		}
	}
	each("levels", func(l search.Choice) string { return l.Name })
	each("bytes of the levels", func(l search.Choice) string { return fmt.Sprint(l.Bytes) })
	return append(list, input{what: "bytes outside the units", value: fmt.Sprint(r.Space.FixedBytes)},
		input{what: "the target of the search", value: p.Target}, input{what: "versions of the methods", value: operators})
}

// changed returns an error that names the first input that has changed since the run in the folder
// began, or nil if the folder does not say. retokenized says that its stored tokens differ.
func (r *Run) changed(retokenized bool) error {
	old := &Run{Space: new(search.Space)}
	if durable.ReadJSON(filepath.Join(r.Folder, jobdir.Prepared), &old.Prepared) != nil || durable.ReadJSON(filepath.Join(r.Folder, jobdir.Space), old.Space) != nil {
		return nil
	}
	other := func(what string) error {
		return fault.Mark(fault.ErrChanged, fmt.Errorf("evalworker: the run in %s began with other inputs: %s", r.Folder, what))
	}
	now := r.inputs()
	for i, was := range old.inputs() {
		switch {
		case i == len(now) || was.what != now[i].what:
			return other("there are no " + was.what)
		case was.what == windowsInput && retokenized:
			return cannotContinue(r.Folder, otherTokens)
		case was.value != now[i].value && now[i].file != "":
			return jobs.ChangedSince(was.what+" "+now[i].file, "run", r.Folder)
		case was.value != now[i].value:
			return other(fmt.Sprintf("%s: was %s, now %s", was.what, cmp.Or(was.value, "none"), cmp.Or(now[i].value, "none")))
		}
	}
	return nil
}
