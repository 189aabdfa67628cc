package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// isModelFile reports whether an argument of report names a model to be measured, and not a run.
func isModelFile(name string) bool {
	folder := catalog.Exists(filepath.Join(name, "config.json")) && !catalog.Exists(filepath.Join(name, jobdir.RunJob))
	return folder || strings.EqualFold(filepath.Ext(name), ".gguf") || strings.HasPrefix(name, "hf:") || strings.Contains(name, "://") && hub.IsRef(hub.Find(name))
}

// otherNames returns the shortest names that tell some files apart: their last elements, or else what
// was typed.
func otherNames(refs []string) []string {
	names := make([]string, len(refs))
	for i, ref := range refs {
		names[i] = filepath.Base(ref)
		if slices.ContainsFunc(refs, func(other string) bool { return other != ref && filepath.Base(other) == names[i] }) {
			names[i] = ref
		}
	}
	return names
}

// addOthers measures files of a run's model as the run measures its own, and adds them to its page.
// The run's files are measured too if it has stopped before that.
func (s *session) addOthers(ctx context.Context, folder string, run *report.Run, refs []string) (others []report.Model, err error) {
	if err := s.resolver.FindModel(ctx, folder, ""); err != nil {
		return nil, err
	}
	files := make([]string, len(refs))
	for i, ref := range refs { // all of them before the first is measured
		if _, files[i], err = s.resolver.FetchModel(ctx, ref); err != nil {
			return nil, err
		}
		if _, err := s.resolver.OpenAny(ctx, ref); err != nil {
			return nil, err
		}
	}
	h := host.New(s.resolver.Options())
	defer func() { _ = h.Close() }() // opened for reading only
	p := s.NewProgress()
	defer p.Close()
	measured := 0
	measure := func(path, name string) (m report.Model, err error) {
		measured++
		label := fmt.Sprint("file ", measured)
		res, err := score.Beside(ctx, h, folder, path, func(now payload.Progress) { p.Report(label, now.Unit, now.Done, now.Total, name) })
		if bad, ok := errors.AsType[*fault.SettingError](err); ok && bad.Key == "teacher" {
			return m, fmt.Errorf("%s: it is not a version of the run's model: %s", name, ui.OneLine(bad.Err))
		} else if err != nil {
			return m, fmt.Errorf("%s: %s", name, ui.OneLine(err))
		}
		p.Finish(label, name)
		if res.Vocabulary != nil {
			run.Vocabulary = strings.TrimSpace(fmt.Sprintf("%s For %s, %v.", run.Vocabulary, name, res.Vocabulary))
		}
		m = report.Model{Bytes: res.FileBytes, Bits: 16 * float64(res.FileBytes) / float64(run.DenseBytes), PerToken: res.PerToken}
		m.KL, m.NLL = *res.KL, res.NLL
		return m, nil
	}
	for i, name := range otherNames(refs) { // first, since one may be of another model
		m, err := measure(files[i], name)
		if err != nil {
			return nil, ui.OrInterrupted(ctx, err)
		}
		m.Name = name
		others = append(others, m)
	}
	for _, f := range run.Files {
		if slices.ContainsFunc(run.Models, func(m report.Model) bool { return m.ID == f.ID && !m.Searched }) {
			continue
		}
		m, err := measure(filepath.Join(folder, f.Path), f.Path)
		if err != nil {
			return nil, ui.OrInterrupted(ctx, err)
		}
		m.ID, m.Answer, m.Closeness = f.ID, true, objective.Closeness(m.KL.Value)
		run.Models = append(slices.DeleteFunc(run.Models, func(m report.Model) bool { return m.Searched }), m) // scores of another text
	}
	for i, m := range others {
		others[i] = run.AddOther(m)
	}
	return others, nil
}

// printOthers prints other files beside the files of a run.
func (s *session) printOthers(run report.Run, others []report.Model) {
	var rows [][]string
	add := func(name string, m report.Model) {
		rows = append(rows, []string{name, ui.Megabytes(m.Bytes), ui.WithError(m.KL.Value, m.KL.Error), m.Closeness})
	}
	for _, f := range run.Files {
		if at := slices.IndexFunc(run.Models, func(m report.Model) bool { return m.ID == f.ID && m.Kinds == nil }); at >= 0 {
			add(fmt.Sprintf("%s (%s)", f.Path, f.ID), run.Models[at])
		}
	}
	for _, m := range others {
		add(m.Name, m)
	}
	ui.Table(s.Stdout, []string{"FILE", ">SIZE", ">KL", ""}, rows)
	s.Printf("KL divergence is in nats per token on the run's held-out text, without activation quantization\n\n")
	if run.Vocabulary != "" {
		s.Printf("%s\n\n", run.Vocabulary)
	}
	for _, m := range others {
		if m.Worth != "" {
			s.Printf("%s is %s. %s\n", m.Name, m.Closeness, m.Worth)
		}
	}
	s.Printf("\n")
}
