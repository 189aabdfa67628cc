package check

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// comparePruned compares a file with a pruned vocabulary. Its answers are compared with those that
// the original gave with all its tokens. Its KL divergence is measured from a copy of the original
// that has the file's tokens.
func (m *Original) comparePruned(ctx context.Context, file *model.Checkpoint, kept vocab.Kept, report payload.Reporter) (r Result, err error) {
	report(payload.Progress{Note: "mapping the vocabularies"})
	m.taught = passages{}
	cut := vocab.Cut{Model: m.checkpoint, Kept: kept, Record: vocab.RecordOf(file)}
	err = cut.Temporary(ctx, "original", func(path string) (err error) {
		teacher, err := model.OpenAny(path)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, teacher.Close()) }()
		narrow, err := m.narrowed(teacher, cut)
		if err != nil {
			return err
		}
		var windows [][]int32
		for _, p := range narrow.passages.short {
			windows = append(windows, p.Tokens)
		}
		narrow.loss, err = evaluator.MeasureVocabulary(ctx, m.runtime, m.checkpoint, teacher, windows)
		if err != nil {
			return err
		}
		r, err = narrow.Compare(ctx, file, report)
		return err
	})
	return r, err
}

// narrowed returns the original with its prompts and answers in the tokens of a pruned copy. It
// leaves out the prompts in removed scripts.
func (m *Original) narrowed(teacher *model.Checkpoint, cut vocab.Cut) (_ *Original, err error) {
	n := *m
	n.checkpoint, n.config, n.notes = teacher, teacher.Config(), slices.Clone(m.notes)
	n.prompts, n.texts, n.tokens, n.answers = nil, nil, nil, nil
	if n.format, err = formatOf(teacher); err != nil {
		return nil, err
	}
	for i, p := range m.prompts {
		refused := errors.New("its script is pruned from the vocabulary")
		if cut.Record == nil || !cut.Record.Scripts.Foreign(p.Text()) {
			refused = n.add(p)
		}
		if refused != nil {
			n.notes = append(n.notes, fmt.Sprintf("prompt %q is left out: %v", p.Name, refused))
			continue
		}
		a := m.answers[i]
		a.ids = cut.Kept.Narrow(a.ids, m.format.tokenizer, n.format.tokenizer)
		if room := n.room(n.tokens[len(n.tokens)-1], len(a.ids)); room < len(a.ids) {
			a.ids, a.Ends = a.ids[:room], false
		}
		a.Tokens = len(a.ids)
		n.answers = append(n.answers, a)
	}
	if len(n.prompts) == 0 {
		return nil, errors.New("all prompts are written in scripts that are pruned from its vocabulary")
	}
	n.passages, err = passagesOf(teacher, m.options.Text, m.options.Context)
	return &n, err
}

// teachAgain has the runtime keep the original's predictions for some passages, unless they are the
// ones that it was taught last.
func (m *Original) teachAgain(ctx context.Context, p passages, report payload.Reporter) (err error) {
	if p.equal(m.taught) {
		return nil
	}
	m.taught = passages{}
	if _, err := m.runtime.Load(ctx, m.checkpoint); err != nil {
		return err
	}
	evaluator.Pair(m.runtime, pairing.Own(m.checkpoint))
	return m.teach(ctx, p, report)
}

// teach has the runtime keep the predictions of the original, which must be loaded.
func (m *Original) teach(ctx context.Context, p passages, report payload.Reporter) (err error) {
	step := counter(report, "tokens", p.tokens(), "scoring the evaluation text")
	if m.noise, err = p.teach(ctx, m.runtime, !m.options.SkipLongNoise, step); err != nil {
		return err
	}
	m.taught = p
	return nil
}

// excusesSpacing reports whether a file differs from the original only beside added tokens, and
// only one of the two is a GGUF file. That format cannot express how such tokens treat white space.
func (m *Original) excusesSpacing(file format, r *pairing.Report) bool {
	return m.format.gguf != file.gguf && r.Has(pairing.KindSpacing) && !r.TokenizesDifferently()
}

// pairAnswers gives a file's answers the original's ids, and notes if the file writes padding more
// often than the original does. No other test sees that, because the scores leave padding out.
func (m *Original) pairAnswers(answers []Answer, match *pairing.Match, r *Result) {
	file, original := 0, 0
	for i := range answers {
		if slices.ContainsFunc(answers[i].ids, match.PadsFile) {
			file++
		}
		if slices.ContainsFunc(m.answers[i].ids, match.PadsOriginal) {
			original++
		}
		if match.Reordered() {
			answers[i].ids = match.ToOriginal(answers[i].ids)
		}
	}
	if file > original {
		r.Notes = append(r.Notes, fmt.Sprintf("%d of the file's answers contain padding tokens (original: %d), "+
			"so the padding rows of its output layer may be damaged", file, original))
	}
}

// addLoss counts the loss of a pruned vocabulary, which may be nil, and the tokenizer's differences
// in the words for closeness.
func (r *Result) addLoss(loss *evaluator.VocabularyLoss) {
	r.Vocabulary = loss
	for _, d := range []*Divergence{r.Short, r.Long} {
		if d != nil {
			d.Words = r.Tokenizer.Closeness(loss.Plus(d.KL.Value))
		}
	}
}
