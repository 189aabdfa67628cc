package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/start"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/space"
)

// printEnd prints what a user needs of a run with files, whose paths are absolute: each file, how close
// it is to the original, and the commands that start the last one.
func (s *session) printEnd(p plan, f front.Front) {
	checks, _ := results.ReadChecks(p.folder) // without them, the lines say how to get them
	for _, file := range f.Files {
		m, err := f.Lookup(file.ID)
		if err != nil {
			continue
		}
		s.printFile(file.Path, m.Bytes, p.starts(f, file).Adapter)
		if p.job.Heal != "" && m.Delta == "" {
			s.printf("warning the file is not fine-tuned: healing has not made it better; if it diverged, a smaller --heal-learning-rate may help\n")
		}
		var says []string
		if m.HeldOut != nil {
			says = append(says, fmt.Sprintf("%s (KL %s)", objective.Closeness(m.HeldOut.KL.Value), small(m.HeldOut.KL.Value)))
		}
		c, checked := checks[file.ID]
		if at := slices.IndexFunc(c.Lines, func(line [2]string) bool { return line[0] == check.LabelKL }); at >= 0 && m.HeldOut == nil {
			says = append(says, "KL "+c.Lines[at][1])
		}
		if m.HeldOut != nil && strings.HasPrefix(c.Verdict, "is ") { // a second word on how close it is
			says = append(says, "on the text of the check it "+c.Verdict)
		} else if checked {
			says = append(says, "it "+c.Verdict)
		}
		s.printf("quality %s\n", cmp.Or(strings.Join(says, "; "), fmt.Sprintf("not measured yet: paretopress check %s%s", p.id, s.dataFlag())))
		if m.Refined != nil {
			s.printf("        %v\n", m.Refined)
		}
		for _, line := range c.Lines {
			if !c.Passed && line[0] == check.LabelProblem {
				s.printf("problem %s\n", line[1])
			}
		}
		s.printTrial(p.trial(file))
		s.printSpeed(p, f, file, m.Compressed)
	}
	s.printNotes(p.notes())
	var m start.Model // the commands are those of the last file
	modelfile := ""
	for _, file := range f.Files {
		if m = p.starts(f, file); p.job.Deployable != jobs.DeployableGGUF || m.Rotated {
			continue
		}
		var err error
		if modelfile, err = writeModelfile(m); err != nil {
			s.say("warning there is no Modelfile for Ollama: %s", oneLine(err))
		}
	}
	lines := m.All(p.job.Deployable, modelfile)
	for i, command := range lines.Commands {
		s.printf("%-8s%s\n", []string{"start", ""}[min(i, 1)], command)
	}
	s.printNotes(lines.Notes)
}

// printFile prints the line of a file. With an adapter, both have the sizes that they have on disk.
func (s *session) printFile(path string, bytes int64, adapter string) {
	file, err := os.Stat(path)
	beside, noAdapter := os.Stat(adapter)
	if err != nil || noAdapter != nil || file.IsDir() {
		s.printf("file    %s  %s\n", path, megabytes(bytes))
		return
	}
	s.printf("file    %s  %s\nadapter %s  %s\n", path, megabytes(file.Size()), adapter, megabytes(beside.Size()))
}

func (s *session) printNotes(notes []string) {
	for _, note := range notes {
		s.printf("note    %s\n", note)
	}
}

// printTrial says how a file did in llama.cpp, if that is known.
func (s *session) printTrial(t *writer.Trial) {
	switch {
	case t == nil:
	case t.Alarming():
		s.printf("warning the file %s\n", t)
	default:
		s.printf("runtime %s\n", t)
	}
}

// trial returns how a file of the run did in llama.cpp when it was written, or nil.
func (p plan) trial(file front.File) *writer.Trial {
	for _, f := range p.job.Files() { // file may have the path of a copy
		if f.Size == file.Size {
			return evalworker.TrialOf(p.folder, f.Name)
		}
	}
	return nil
}

// notes returns what a user must know of all files of the run.
func (p plan) notes() []string {
	overflows, _ := rundir.ReadOverflows(p.folder) // a run that cannot read them has failed
	notes := space.OverflowNotes(overflows)
	if p.job.Rotate {
		notes = append(notes, export.RotationNote)
	}
	if folded(p.folder) {
		notes = append(notes, "scales are folded into the norms, so LoRA adapters made for the original do not fit; --fold none makes a file that they fit")
	}
	return notes
}

// folded reports whether the files of a run have scales folded in.
func folded(folder string) bool {
	p, _ := rundir.ReadPrepared(folder) // a run that cannot read it has no files
	return p != nil && p.Bank != nil && p.Bank.Fold != ""
}

// starts returns how a file of the run, whose path is absolute, is meant to be run.
func (p plan) starts(f front.Front, file front.File) start.Model {
	m := start.Model{Path: file.Path, Split: file.Split, Rotated: p.job.Rotate}
	if f.Shares != nil {
		m.Cache = &f.Shares.Cache
	}
	if t, err := p.job.DeviceTable(); err == nil && p.job.OnDevice() && (t.CardBytes == 0 || file.Split != "") {
		m.Threads = t.NamedThreads()
	}
	// An earlier model of the run may have left an adapter, and a delta may be merged.
	if healed, err := f.Lookup(file.ID); err == nil && healed.Delta != "" {
		m.Adapter = writer.AdapterOf(file.Path)
	}
	return m
}

// writeModelfile writes the Modelfile of a GGUF file beside it, and returns its path.
func writeModelfile(m start.Model) (string, error) {
	path := start.ModelfileOf(m.Path)
	if ck, err := model.OpenAny(m.Path); err == nil { // without the file, Ollama has no use for settings
		g, _ := ck.Generation()
		m.Sampling = g.Sampling
		_ = ck.Close() // opened for reading only
	}
	old, err := os.ReadFile(path)
	text, ours := m.ModelfileOver(string(old))
	switch {
	case string(old) == text:
		return path, nil
	case err == nil && !ours:
		return "", fmt.Errorf("%s is not one that a run wrote", path)
	}
	if err := durable.Write(path, []byte(text)); err != nil {
		return "", err
	}
	return path, nil
}

// engineChecksUpTo is the largest number of weights that the engine checks unasked. It takes some
// minutes for so many, and hours for billions.
const engineChecksUpTo = 500e6

// checkAfter checks the GGUF files of a run that has just ended, if its model has a chat template and
// that takes little time beside the run. The run has its result whatever becomes of the check.
func (s *session) checkAfter(ctx context.Context, p plan, f front.Front) {
	run := checkedRun{p.folder, p.job}
	checks, err := results.ReadChecks(p.folder)
	unchecked := slices.DeleteFunc(slices.Clone(f.Files), func(file front.File) bool { _, ok := checks[file.ID]; return ok })
	if err != nil || len(unchecked) == 0 || p.job.Deployable != jobs.DeployableGGUF || missingModel(p.job) != nil {
		return
	}
	ck, err := s.openAny(ctx, run.original())
	if err != nil {
		return
	}
	if v, err := ck.Vocabulary(); err != nil || v.ChatTemplate == "" && len(v.ChatTemplates) == 0 {
		return
	}
	_, noLlama := library.Find(s.llamaFolder(), s.Getenv)
	if noLlama != nil && ck.Config().Parameters() > engineChecksUpTo || ck.FileBytes() > evaluator.MachineMemory()/4*3 {
		s.say("note    a check of the answers would take long here, and is left to: paretopress check %s%s", p.id, s.dataFlag())
		return
	}
	s.say("check   whether the file answers as the original does (--no-check leaves this out)")
	var paths []string
	for _, file := range unchecked {
		paths = append(paths, filepath.Join(p.folder, file.Path))
	}
	r, err := s.checkFiles(ctx, paths, checkFlags{teacher: run.original(), context: longContext})
	if err == nil {
		s.keepChecks(p.folder, r)
		for _, file := range r.Files {
			if !file.Ran() {
				s.say("warning the answers of %s were not checked: %s", file.Path, file.Problems[0].Text)
			}
		}
	} else if ctx.Err() == nil {
		s.say("warning the answers were not checked: %s", oneLine(err))
	}
}
