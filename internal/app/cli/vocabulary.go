package cli

import (
	"context"
	"os"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// vocabularyFlags binds the flags that prune the vocabulary to j.
func vocabularyFlags(f *pflag.FlagSet, j *jobs.Run) {
	f.StringSliceVar(&j.Languages, "languages", j.Languages, "prune the vocabulary to the scripts of these language "+
		"`codes`, such as en,de; ASCII, digits, symbols and emoji always stay (default: keep all tokens)")
	f.StringVar(&j.VocabularyFrom, "vocabulary-from", j.VocabularyFrom, "prune the vocabulary to the tokens that "+
		"these text `files` or directories need, with a margin for unseen text of the same kind")
}

// exportPruned exports a model with the vocabulary that job asks for.
func (s *session) exportPruned(ctx context.Context, in evalworker.ExportInput, job jobs.Run) (err error) {
	out, _ := os.Stat(in.Out) // Neither needs to exist.
	source, _ := os.Stat(in.Model)
	switch {
	case in.Bank != "" || in.Delta != "":
		return fault.Usage("--bank and --delta belong to the model with all its tokens: export that first, " +
			"then prune the result's vocabulary")
	case os.SameFile(out, source) && (in.IsFolder() || !out.IsDir()):
		return fault.BadSetting("out", "%s is the input model; choose another path", in.Out)
	}
	job.Model = hub.Find(in.Model)
	cut, err := s.resolver.SelectTokens(ctx, job)
	if err != nil {
		return err
	}
	s.resolver.SayCut(cut)
	if cut.Record == nil {
		return s.export(ctx, in, jobs.Run{Model: job.Model})
	}
	return cut.Temporary(ctx, resolve.PrunedName(job, cut), func(path string) error {
		in.Model = path
		return s.export(ctx, in, jobs.Run{Model: job.Model})
	})
}
