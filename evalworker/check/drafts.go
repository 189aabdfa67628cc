package check

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Drafts compares the heads for multi-token prediction of both models. A damaged head changes no
// answer, since the model refuses its drafts: only the speed tells.
type Drafts struct {
	Original drafts.Acceptance `json:"original"`
	File     drafts.Acceptance `json:"file"`
}

// Drafter measures a head as [drafts.Measure] does.
type Drafter func(ctx context.Context, path string, prompts [][]int32, tokens int) (drafts.Acceptance, error)

// The prompts that a head drafts answers to, and the tokens of each answer.
const (
	draftPrompts = 8
	draftTokens  = 64
)

// draft measures the head of a model on the first prompts, which are in its own tokens.
func (m *Original) draft(ctx context.Context, ck *model.Checkpoint, prompts [][]int32,
	report payload.Reporter) (drafts.Acceptance, error) {
	report(payload.Progress{Note: "drafting with the MTP head"})
	return m.options.Drafter(ctx, ck.GGUFPath(), prompts[:min(draftPrompts, len(prompts))], draftTokens)
}

// measureHead measures the original's head, if it has one and the runtime drafts with it.
func (m *Original) measureHead(ctx context.Context, ck *model.Checkpoint, report payload.Reporter) error {
	if m.options.Drafter == nil || !drafts.HasHead(ck) {
		return nil
	}
	a, err := m.draft(ctx, ck, m.tokens, report)
	if errors.Is(err, drafts.ErrUnavailable) {
		m.untested = append(m.untested, Untested{TestDrafts, err.Error()})
		return nil
	}
	m.accepted = &a
	return err
}

// compareHead compares a file's head with the original's, if that was measured.
func (m *Original) compareHead(ctx context.Context, file *model.Checkpoint, prompts [][]int32, r *Result,
	report payload.Reporter) error {
	if m.accepted == nil {
		return nil
	}
	if !drafts.HasHead(file) {
		r.Notes = append(r.Notes, filepath.Base(file.GGUFPath())+" lacks the original's MTP head, so it cannot draft")
		return nil
	}
	a, err := m.draft(ctx, file, prompts, report)
	if err != nil && !errors.Is(err, drafts.ErrUnavailable) { // the same server has drafted with the original
		return err
	}
	if r.Drafts = (&Drafts{Original: *m.accepted, File: a}); r.Drafts.damaged() {
		r.fault(KindDraftHead, m.prompts[0], "the MTP head is damaged: "+r.Drafts.text())
	} else if dead := (Drafts{Original: *m.accepted}); !dead.damaged() {
		r.untested(TestDrafts, "the original's head is hardly ever right; %s", r.Drafts.text())
	}
	return nil
}

// damaged reports whether the file's head has lost a quarter of the original's rate, and more than
// three standard errors.
func (d Drafts) damaged() bool {
	variance := func(a drafts.Acceptance) float64 { return a.Rate() * (1 - a.Rate()) / float64(max(1, a.Drafted)) }
	lost := d.Original.Rate() - d.File.Rate()
	return lost > d.Original.Rate()/4 && lost > 3*math.Sqrt(variance(d.Original)+variance(d.File))
}

// text says how many drafts are accepted.
func (d Drafts) text() string {
	return fmt.Sprintf("%.0f %% of %d drafted tokens are accepted (original: %.0f %% of %d)", 100*d.File.Rate(), d.File.Drafted, 100*d.Original.Rate(), d.Original.Drafted)
}
