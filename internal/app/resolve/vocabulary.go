package resolve

import (
	"context"
	"errors"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/prune"
)

// worthPruning is the share of a model's parameters from which pruning its vocabulary is
// recommended.
const worthPruning = 0.05

// SelectTokens chooses the tokens that a job keeps of its model, which it downloads if necessary.
// The cut has no record if all tokens stay.
func (rs *Resolver) SelectTokens(ctx context.Context, job jobs.Run) (vocab.Cut, error) {
	return rs.selectTokens(ctx, job, false)
}

// selectAgain returns the cut of a run that has begun, and reports whether its model still gives
// that cut. Earlier versions kept all added tokens.
func (rs *Resolver) selectAgain(ctx context.Context, job jobs.Run, digest string) (vocab.Cut, bool, error) {
	for _, keepAdded := range []bool{false, true} {
		cut, err := rs.selectTokens(ctx, job, keepAdded)
		if err != nil || cut.Record == nil {
			return cut, false, err
		}
		if found, err := cut.Digest(); err != nil || found == digest {
			return cut, err == nil, err
		}
	}
	return vocab.Cut{}, false, nil
}

func (rs *Resolver) selectTokens(ctx context.Context, job jobs.Run, keepAdded bool) (cut vocab.Cut, err error) {
	if err := job.ValidateLanguages(); err != nil {
		return cut, err
	}
	flag := "languages"
	var text corpus.Source
	if job.VocabularyFrom != "" {
		flag = "vocabulary-from"
		if text, err = corpus.Read(job.VocabularyFrom, ""); err != nil {
			return cut, fault.BadSetting(flag, "%s", strings.TrimPrefix(err.Error(), "--text: "))
		}
	}
	ck, err := rs.OpenAny(ctx, job.Model)
	if err != nil {
		return cut, err
	}
	// Every command fails on such a tokenizer, so leaving out the flag would not help.
	v, err := ck.Vocabulary()
	if err != nil && ck.GGUFPath() == "" {
		return cut, err
	}
	if err == nil && v.Check() != nil {
		return cut, v.Check()
	}
	wish := prune.Vocabulary{Languages: job.Languages, KeepAdded: keepAdded}
	if wish.Sample, err = text.Tokens(ck); err == nil {
		cut, err = wish.Select(ck)
	}
	switch {
	case errors.Is(err, prune.ErrShortSample):
		return cut, fault.BadSetting(flag, "%w; give more text, or use only --languages", err)
	case err != nil:
		return cut, fault.BadSetting(flag, "the vocabulary of %s cannot be pruned: %w; leave out --%s",
			job.ModelName(), err, flag)
	case len(cut.Kept) == ck.Config().Vocab:
		return vocab.Cut{}, nil
	}
	cut.Record.BaseModel = export.OriginOf(ck, job.Model).BaseModel
	cut.Record.Digest, err = ck.Digest()
	return cut, err
}

// SayCut says how much a cut removes, and warns if that is almost nothing. It counts parameters,
// because the bytes that are saved depend on the format of the output.
func (rs *Resolver) SayCut(cut vocab.Cut) {
	r := cut.Record
	if r == nil {
		rs.Say("vocab   all of the model's tokens are needed, so its vocabulary stays as it is")
		return
	}
	share := vocab.TokenShare(cut.Model.Config()) * float64(r.Before-r.After)
	rs.Say("vocab   keeping %d of %d tokens removes %.1f %% of the model's parameters", r.After, r.Before, 100*share)
	if share < worthPruning/2 && !r.FromText {
		rs.Say("warning --languages saves almost nothing on this model; leave it out, " +
			"or use --vocabulary-from to remove more tokens")
	}
}

// PrunedName returns the name of a job's model after a cut.
func PrunedName(job jobs.Run, cut vocab.Cut) string {
	name := job.ModelName()
	if whole, _, _, ok := gguf.ParsePartName(name); ok {
		name = whole
	}
	return strings.TrimSuffix(name, ".gguf") + cut.Record.Suffix()
}

// noteVocabulary recommends pruning a large vocabulary if that would save enough.
func (l *SizeCheck) noteVocabulary(job jobs.Run, ck *model.Checkpoint) {
	const largeVocabulary = 10_000
	tokens := ck.Config().Vocab
	if job.PrunesVocabulary() || tokens < largeVocabulary || vocab.RecordOf(ck) != nil {
		return
	}
	share := vocab.TokenShare(ck.Config())
	if share*float64(tokens) < worthPruning {
		return
	}
	cut, err := prune.Vocabulary{Languages: []string{"en"}}.Select(ck)
	if err != nil {
		return
	}
	if saved := share * float64(tokens-len(cut.Kept)); saved > worthPruning {
		l.Note("note    if you need only some languages, name them: --languages en would remove %.0f %% of the "+
			"model's parameters", 100*saved)
	} else if all := share * float64(tokens); all/3 > worthPruning { // A sample of text removes a third or more.
		l.Note("note    the vocabulary takes %.0f %% of the model's parameters; --vocabulary-from removes the "+
			"tokens that your kind of text does not need", 100*all)
	}
}
