package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/drafts"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/choices"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Options say what to check.
type Options struct {
	Prompts []Prompt
	// MaxTokens limits the original's answers; 0: 256, or 2048 for a model that reasons first, or 64
	// for one without a chat template. Where the original's answer ends, the file's may be twice as long
	// as the limit.
	MaxTokens int
	MaxKL     float64   // nats per token at the short context above which a file fails; 0: [DefaultMaxKL]
	Text      string    // for the KL divergence, as a job names it; empty: the builtin model's text
	Context   int       // the long context in tokens, as far as model and text allow; 0: none
	Task      task.Task // nil: none
	Drafter   Drafter   // for models with a head for multi-token prediction; nil: heads are not checked
	// SkipLongNoise leaves [Divergence.Noise] unmeasured at the long context, which saves a second
	// pass of the original over that context. The verdict does not depend on it.
	SkipLongNoise bool
}

// DefaultMaxKL is the KL divergence, in nats per token, above which a file is taken for damaged. It
// is over twice what llama.cpp's Q2_K costs SmolLM2-135M, a model that bears rounding badly.
const DefaultMaxKL = 1.0

// fewPrompts is the number of prompts below which hardly any file can answer worse than by chance.
const fewPrompts = 10

// Default limits of answers in tokens.
const (
	chatTokens     = 256
	thinkingTokens = 2048
	plainTokens    = 64
)

// Original is a model that has answered, with what files are compared with.
type Original struct {
	checkpoint *model.Checkpoint
	loss       *evaluator.VocabularyLoss // nil unless checkpoint is a pruned copy of the original

	runtime evaluator.Runtime
	options Options
	config  model.Config
	format  format
	chat    bool
	calls   callSyntax
	limit   int // of answers, in tokens

	prompts []Prompt  // those that fit into the context
	texts   []string  // as the model read them
	tokens  [][]int32 // of the texts
	answers []Answer
	notes   []string
	// untested has the tests that are left out whatever the answers are.
	untested []Untested

	passages passages
	taught   passages // those whose predictions the runtime was given last
	noise    noise
	chosen   []int              // answers to the task
	accepted *drafts.Acceptance // nil: there is no head, or it cannot be measured
}

// Prepare reads the prompts and the text as a model does, without running it. Errors of the input
// match [fault.ErrJob].
func Prepare(ck *model.Checkpoint, o Options) (*Original, error) {
	f, err := formatOf(ck)
	if err != nil {
		return nil, err
	}
	t := f.template(false)
	m := &Original{checkpoint: ck, options: o, config: ck.Config(), format: f, chat: t != nil && t.broken == nil, limit: o.MaxTokens}
	switch {
	case m.limit > 0:
	case !m.chat:
		m.limit = plainTokens
	case f.thinks():
		m.limit = thinkingTokens
	default:
		m.limit = chatTokens
	}
	if t == nil {
		m.notes = append(m.notes, "the original has no chat template, so both models continue the prompts as plain text")
	} else if !m.chat {
		m.notes = append(m.notes, fmt.Sprintf("the original's chat template is broken, so both models continue the prompts as plain text: %v", t.broken))
	}
	var refused error
	for _, p := range o.Prompts {
		if err := m.add(p); err != nil {
			refused = fmt.Errorf("prompt %q is left out: %w", p.Name, err)
			m.notes = append(m.notes, refused.Error())
		}
	}
	hasTools := func(p Prompt) bool { return p.Tools != "" }
	if slices.ContainsFunc(o.Prompts, hasTools) && !slices.ContainsFunc(m.prompts, hasTools) {
		m.untested = append(m.untested, Untested{TestTools, "the original cannot be given any of the prompts with tools"})
	}
	if len(m.prompts) == 0 {
		return nil, fault.Job("none of the prompts can be given to the original; %w", refused)
	}
	if n := len(m.prompts); n < fewPrompts {
		m.notes = append(m.notes, fmt.Sprintf("at least %d prompts are needed to tell worse answers from chance, and this check has %d", fewPrompts, n))
	}
	m.passages, err = passagesOf(ck, o.Text, o.Context)
	return m, err
}

// add adds a prompt, or says why the model cannot read it.
func (m *Original) add(p Prompt) (err error) {
	text := plain(p)
	if !m.chat {
		p.Tools = ""
	} else if text, err = m.format.render(p); err != nil {
		return err
	}
	tokens := m.format.encode([]byte(text))
	if m.room(tokens, 2) < 2 {
		return fmt.Errorf("it has %d tokens, but the model's context length is %d", len(tokens), m.config.MaxPositions)
	}
	m.prompts, m.texts, m.tokens = append(m.prompts, p), append(m.texts, text), append(m.tokens, tokens)
	return nil
}

// room returns how many of n tokens fit into the context after a prompt.
func (m *Original) room(prompt []int32, n int) int {
	return m.config.Within(len(prompt)+n) - len(prompt)
}

// Fits returns an error that matches [fault.ErrJob] unless a file can be a version of the model.
// Their vocabularies may differ in padding, in order and in some tokens, or the file's may be
// pruned.
func (m *Original) Fits(file *model.Checkpoint) error {
	_, err := pairing.Compare(m.checkpoint, file)
	return err
}

// Run loads the model that was prepared into a runtime and lets it answer. Files are compared in the
// same runtime.
func (m *Original) Run(ctx context.Context, rt evaluator.Runtime, ck *model.Checkpoint, report payload.Reporter) error {
	m.runtime = rt
	if err := m.measureHead(ctx, ck, report); err != nil {
		return err
	}
	report(payload.Progress{Note: "loading"})
	ends, err := rt.Load(ctx, ck)
	if err != nil {
		return err
	}
	// The original is the measure, so it ends where its template does even if its metadata do not.
	ends = m.format.withCloser(ends)
	limits := make([]int, len(m.prompts))
	for i, tokens := range m.tokens {
		limits[i] = m.room(tokens, m.limit)
	}
	if m.answers, err = m.answer(ctx, m.format, m.tokens, limits, ends, report); err != nil {
		return err
	}
	m.calls = syntaxOf(m.format, ends)
	cut := 0
	for i, a := range m.answers {
		m.review(i, &m.answers[i], nil)
		if m.chat && !a.Ends && !a.Repeats {
			cut++
		}
	}
	if 3*cut > len(m.answers) {
		m.notes = append(m.notes, fmt.Sprintf("%d of the original's answers have not ended after %d tokens, "+
			"so they cannot be compared with the file's: raise --max-tokens", cut, m.limit))
	}
	evaluator.Pair(rt, pairing.Own(m.checkpoint))
	if m.chosen, err = m.choose(ctx, m.format.encode, report); err != nil {
		return err
	}
	return m.teach(ctx, m.passages, report)
}

// Compare loads a file in place of the model before and compares it with the original, which must
// have been run.
func (m *Original) Compare(ctx context.Context, file *model.Checkpoint, report payload.Reporter) (Result, error) {
	match, err := pairing.Compare(m.checkpoint, file)
	if err != nil {
		return Result{}, err
	}
	if match.Kept != nil {
		return m.comparePruned(ctx, file, match.Kept, report)
	}
	passages := m.passages.spelled(match)
	if err := m.teachAgain(ctx, passages, report); err != nil {
		return Result{}, err
	}
	r := Result{Runtime: m.runtime.String(), Bytes: file.FileBytes(), Chat: m.chat, Notes: slices.Clone(m.notes), NotTested: slices.Clone(m.untested), Problems: []Problem{}}
	r.Tokenizer = match.Report()
	if scope := r.Tokenizer.Scope(); scope != "" {
		r.Notes = append(r.Notes, filepath.Base(cmp.Or(file.GGUFPath(), "the file"))+": "+scope)
	}
	f, err := formatOf(file)
	if err != nil {
		return r, err
	}
	report(payload.Progress{Note: "loading"})
	ends, err := m.runtime.Load(ctx, file)
	if err != nil {
		return r, err
	}
	tokens, limits := make([][]int32, len(m.prompts)), make([]int, len(m.prompts))
	for i, was := range m.answers {
		tokens[i], limits[i] = m.asFile(f, match, i, &r), m.limit
		if was.Ends {
			limits[i] *= 2
			if end := was.ids[len(was.ids)-1]; !slices.Contains(match.ToOriginal(ends), end) {
				r.fault(KindEndToken, m.prompts[i], fmt.Sprintf("the original ends its answer with %s (token %d), at which the file does not stop", m.format.vocabulary.Tokens[end].Text, end))
			}
		}
		limits[i] = m.room(tokens[i], limits[i])
	}
	m.format.compareTemplates(f, &r)
	answers, err := m.answer(ctx, f, tokens, limits, ends, report)
	if err != nil {
		return r, err
	}
	m.pairAnswers(answers, match, &r)
	evaluator.Pair(m.runtime, match)
	step := counter(report, "paths", len(answers), "scoring the original's answers")
	for i, p := range m.prompts {
		m.review(i, &answers[i], &m.answers[i])
		e := Exchange{Name: p.Name, Prompt: p.Text(), Original: m.answers[i], File: answers[i]}
		if e.Departures, err = m.departures(ctx, i, match); err != nil {
			return r, err
		}
		r.Answers = append(r.Answers, e)
		step(1)
	}
	if len(m.options.Task) > 0 {
		chosen, err := m.choose(ctx, match.Encoder(m.format.encode), report)
		if err != nil {
			return r, err
		}
		r.Task = new(m.options.Task.Flips(m.chosen, chosen))
	}
	if err := m.compareHead(ctx, file, tokens, &r, report); err != nil {
		return r, err
	}
	step = counter(report, "tokens", passages.tokens(), "scoring the evaluation text")
	r.Short, r.Long, err = passages.compare(ctx, m.runtime, match, m.noise, step)
	r.addLoss(m.loss)
	r.judge(cmp.Or(m.options.MaxKL, DefaultMaxKL))
	return r, err
}

// asFile returns a prompt as the file's runtime would read it, and notes the faults that it shows. If
// the file cannot format the prompt, it gets the original's text, so that its weights are still judged.
func (m *Original) asFile(f format, match *pairing.Match, i int, r *Result) []int32 {
	p, text := m.prompts[i], m.texts[i]
	if m.chat {
		own, err := f.render(p)
		switch {
		case errors.Is(err, errNoTemplate):
			r.fault(KindTemplate, p, "the file has no chat template, and the original has one")
		case err != nil:
			r.fault(KindTemplate, p, err.Error())
		case own != text:
			r.fault(KindTemplate, p, "the file's chat template writes "+difference(text, own))
			if tokens := f.encode([]byte(own)); m.room(tokens, 2) == 2 {
				return tokens
			}
		}
	}
	tokens := f.encode([]byte(text))
	if !slices.Equal(match.ToOriginal(tokens), m.tokens[i]) && !m.excusesSpacing(f, r.Tokenizer) {
		r.fault(KindTokenizer, p, fmt.Sprintf("the file tokenizes the prompt differently from the original: %d tokens instead of %d", len(tokens), len(m.tokens[i])))
	}
	return match.ToFile(match.Spell(m.tokens[i]))
}

// fault notes a fault of the file with the first prompt that shows it.
func (r *Result) fault(kind string, p Prompt, text string) {
	if !slices.ContainsFunc(r.Problems, func(known Problem) bool { return known.Kind == kind }) {
		r.Problems = append(r.Problems, Problem{Kind: kind, Name: p.Name, Prompt: p.Text(), Text: text})
	}
}

// answer lets the loaded model answer, each prompt with up to its limit of tokens.
func (m *Original) answer(ctx context.Context, f format, prompts [][]int32, limits []int, ends []int32, report payload.Reporter) ([]Answer, error) {
	room := 0
	for i, p := range prompts {
		room = max(room, len(p)+limits[i])
	}
	answers := make([]Answer, len(prompts))
	step := counter(report, "answers", len(prompts), "")
	err := m.runtime.Answer(ctx, prompts, room, func(i int, token int32) bool {
		a := &answers[i]
		a.ids = append(a.ids, token)
		a.Ends = slices.Contains(ends, token)
		if !a.Ends && !loops(a.ids) && len(a.ids) < limits[i] {
			step(0)
			return true
		}
		step(1)
		return false
	})
	for i := range answers {
		a := &answers[i]
		written := a.ids
		if a.Ends {
			written = written[:len(written)-1]
		}
		a.Text, a.Tokens, a.Repeats = string(f.tokenizer.Decode(written)), len(a.ids), !a.Ends && (loops(a.ids) || drones(a.ids))
	}
	return answers, err
}

// review judges the reasoning and the tool call of an answer to a prompt. A file's answer comes
// with the original's.
func (m *Original) review(i int, a, original *Answer) {
	if !m.chat {
		return
	}
	text, ends := afterReasoning(m.texts[i], a.Text)
	if a.ReasoningEnds = ends; m.prompts[i].Tools == "" {
		return
	}
	example := ""
	if original != nil && holds(original.ValidCall) {
		example, _ = afterReasoning(m.texts[i], original.Text)
	}
	a.ValidCall = new(m.calls.complete(text, example, toolsOf(m.prompts[i].Tools)))
}

// departures counts the tokens of the original's answer to a prompt in whose place the loaded model
// would write another one. It cannot follow from a token on that it lacks, so all later ones count,
// unless that token is padding.
func (m *Original) departures(ctx context.Context, i int, match *pairing.Match) (n int, err error) {
	written := m.answers[i].ids
	path := match.ToFile(written)
	if lacking := pairing.Unpaired(path); lacking != nil {
		path = path[:lacking[0]]
		if !match.PadsOriginal(written[len(path)]) {
			n = len(written) - len(path)
		}
	}
	if len(path) == 0 {
		return n, nil
	}
	prompt := match.ToFile(match.Spell(m.tokens[i]))
	top, err := m.runtime.Top(ctx, evaluator.Passage{Tokens: slices.Concat(prompt, path), From: len(prompt)})
	for j, token := range top {
		if token != path[j] {
			n++
		}
	}
	return n, err
}

// choose returns the loaded model's answers to the task, which it reads through encode.
func (m *Original) choose(ctx context.Context, encode func([]byte) []int32, report payload.Reporter) ([]int, error) {
	tokens := m.options.Task.Encode(encode, m.config.Within(1<<30))
	if len(tokens.Windows) == 0 {
		return nil, nil
	}
	progress := report.Count(payload.Progress{Total: int64(len(tokens.Windows)), Unit: "choices"})
	nll, err := choices.Score(ctx, m.runtime, nil, tokens, choices.Options{Progress: progress})
	if err != nil {
		return nil, err
	}
	return m.options.Task.Answers(nll), nil
}

// counter reports the start of some work, and returns a function that reports further units as done.
func counter(report payload.Reporter, unit string, total int, note string) func(done int) {
	p := payload.Progress{Total: int64(total), Unit: unit, Note: note}
	report(p)
	return func(done int) {
		p.Done += int64(done)
		report(p)
	}
}
