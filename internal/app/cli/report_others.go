package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/compare"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/report"
)

// isModelFile reports whether an argument of report names a model to be measured, and not a run.
func isModelFile(name string) bool {
	folder := catalog.Exists(filepath.Join(name, "config.json")) && !catalog.Exists(filepath.Join(name, jobdir.RunJob))
	return folder || strings.EqualFold(filepath.Ext(name), ".gguf") || strings.HasPrefix(name, "hf:") || strings.Contains(name, "://") && hub.IsRef(hub.Find(name))
}

// reportWithoutRun writes the comparison that eval prints as a page.
func (s *session) reportWithoutRun(ctx context.Context, refs []string, to reportFiles, c comparing, point string) error {
	if to.layers+to.csv+point != "" {
		return fault.Usage("--map, --csv and --point need a run; use --json for the numbers of a comparison")
	}
	if to == (reportFiles{}) {
		to.html = comparisonPage
	}
	c.SeqLen, c.Part, c.Numerics = defaultSeqLen, jobs.PartAll, jobs.NumericsExact
	return s.compareAndWrite(ctx, c, refs, to)
}

// compareWithRun compares a run's files and other files, on the text as the run measures it.
func (s *session) compareWithRun(ctx context.Context, dir string, c comparing, refs []string) (*compare.Result, []compare.Scored, error) {
	run, err := results.ReadPage(dir)
	if err != nil {
		return nil, nil, err
	}
	if err := s.resolver.FindModel(ctx, dir, ""); err != nil {
		return nil, nil, err
	}
	in, err := score.LikeRun(dir)
	if err != nil {
		return nil, nil, err
	}
	in.Evaluator = c.Evaluator
	c.Input = in
	var own []string
	for _, f := range run.Files {
		path := filepath.Join(dir, f.Path)
		if !catalog.Exists(path) {
			s.Say("note    the run's file %s is missing, so the comparison leaves it out", path)
		} else if !slices.ContainsFunc(slices.Concat(own, refs), func(ref string) bool { return sameFile(ref, path) }) {
			own = append(own, path)
		}
	}
	if len(own)+len(refs) == 0 {
		return nil, nil, fault.BadSetting("task", "the run has no files; write one with paretopress export, and name it after the run")
	}
	r, scored, err := s.compareFiles(ctx, c, append(own, refs...))
	return &r, scored, err
}

// addCompared adds the files that refs name to a run's page, and returns them. It also adds the
// run's own files if the run stopped before it measured them.
func addCompared(run *report.Run, dir string, scored []compare.Scored, refs []string) (others []report.Model) {
	for _, f := range scored {
		if f.Err != nil {
			continue
		}
		m := report.Model{Bytes: f.FileBytes, Bits: 16 * float64(f.FileBytes) / float64(run.DenseBytes), PerToken: f.PerToken}
		m.KL, m.NLL, m.Closeness = *f.KL, f.NLL, f.Closeness()
		for _, own := range run.Files {
			if sameFile(f.Path, filepath.Join(dir, own.Path)) {
				addUnmeasured(run, own.ID, m)
			}
		}
		if slices.Contains(refs, f.Path) {
			m.Name = f.Name
			if f.Tokenizer.TokenizesDifferently() {
				m.TokenizerDifferences = f.Tokenizer.Texts()
			}
			others = append(others, m)
		}
	}
	for i, m := range others {
		others[i] = run.AddOther(m)
	}
	return others
}

// addUnmeasured adds the scores of a run's own file, unless the run has them. They replace the
// scores of the search, which are from another text.
func addUnmeasured(run *report.Run, id string, m report.Model) {
	if slices.ContainsFunc(run.Models, func(m report.Model) bool { return m.ID == id && !m.Searched }) {
		return
	}
	m.ID, m.Answer = id, true
	run.Models = append(slices.DeleteFunc(run.Models, func(m report.Model) bool { return m.Searched }), m)
}

// printOthers prints the comparison of a run's files with other files.
func (s *session) printOthers(run report.Run, others []report.Model) {
	s.printTables(run.Compared.Tables)
	if run.Vocabulary != "" {
		s.Printf("%s\n\n", run.Vocabulary)
	}
	if len(run.Files) > 0 {
		return // The tables have compared the files with the run's.
	}
	for _, m := range others {
		if m.Worth != "" {
			s.Printf("%s is %s. %s\n", m.Name, m.Closeness, m.Worth)
		}
	}
	s.Printf("\n")
}
