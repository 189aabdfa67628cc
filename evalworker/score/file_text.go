package score

import (
	"context"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// originalNote accompanies the progress while the original is computed.
const originalNote = "original model"

// scoreText measures each file's KL divergence from the original.
func (c *comparison) scoreText(ctx context.Context) error {
	if c.noText {
		return nil
	}
	groups, err := c.groupByWindows()
	if err != nil {
		return err
	}
	for _, g := range groups {
		if err := c.scoreTogether(ctx, g.files, g.windows); err != nil {
			return err
		}
	}
	for _, f := range c.files {
		if f.pruned() && f.Err == nil {
			if err := f.record(c.scorePruned(ctx, f)); err != nil {
				return err
			}
		}
	}
	return nil
}

// group has files that are scored on the same windows, which are in the original's ids.
type group struct {
	windows corpus.Windows
	files   []*File
}

// groupByWindows groups the files that have no error and no pruned vocabulary. There is usually
// only one group.
func (c *comparison) groupByWindows() (groups []group, err error) {
	text := pairedText{in: c.Input, original: c.original.checkpoint}
	said := map[string]bool{"": true}
	for _, f := range c.files {
		if f.pruned() || f.Err != nil {
			continue
		}
		windows, note, err := text.windowsFor(f)
		if err != nil {
			return nil, err
		}
		if !said[note] {
			said[note] = true
			c.warn("%s", note)
		}
		f.TextDigest = digestOf(windows)
		at := slices.IndexFunc(groups, func(g group) bool { return g.files[0].TextDigest == f.TextDigest })
		if at < 0 {
			at, groups = len(groups), append(groups, group{windows: windows})
		}
		groups[at].files = append(groups[at].files, f)
	}
	return groups, nil
}

// scorePruned scores a file on the tokens that it shares with the original.
func (c *comparison) scorePruned(ctx context.Context, f *File) error {
	in := c.Input
	in.Model = f.ref
	c.host.Pool.Unload("") // The copy is loaded by another host, which needs the memory.
	res, err := acrossVocabularies(ctx, c.host, in, func(h *host.Host, in Input) (Result, error) {
		one := FilesInput{Input: in, Models: []string{in.Model}, Warn: c.Warn}
		one.Model = ""
		_, files, err := Files(ctx, h, one, c.report)
		if err != nil {
			return Result{}, err
		}
		f.PerWindow, f.TextDigest = files[0].PerWindow, files[0].TextDigest
		return files[0].Result, files[0].Err
	})
	if err == nil {
		res.Tokenizer = f.Tokenizer
		f.Result = res
	}
	return err
}

// scoreTogether scores files on the same windows.
func (c *comparison) scoreTogether(ctx context.Context, files []*File, windows corpus.Windows) (err error) {
	score := c.scoreVariants
	if c.usesLlama() && !c.HasText() {
		score = c.scoreInLlama
	}
	if err := score(ctx, files, windows); err != nil {
		return err
	}
	for _, f := range files {
		if f.Err != nil {
			continue
		}
		f.setText(f.PerWindow, true)
		if f.Vocabulary, err = c.vocabularyLoss(ctx, c.host, windows); err != nil {
			return err
		}
	}
	return nil
}

// scoreInLlama scores GGUF files as llama.cpp runs them.
func (c *comparison) scoreInLlama(ctx context.Context, files []*File, windows corpus.Windows) error {
	progress := payload.Progress{Total: int64((1 + len(files)) * windows.Len()), Unit: "windows"}
	c.report(progress)
	s, err := c.host.Acquire(ctx, c.key(c.Teacher, llama.Name))
	if err != nil {
		return err
	}
	defer c.host.Pool.Release(s)
	var stored []llama.File
	for _, f := range files {
		stored = append(stored, llama.File{Path: f.checkpoint.GGUFPath(), Match: f.match})
	}
	elapsed := machine.Stopwatch()
	outcomes, err := s.Evaluator.(*llama.Model).CompareFiles(ctx, stored, windows.Tokens, windows.Counted, func(file int) {
		progress.Done++
		progress.Note = originalNote
		if file >= 0 {
			progress.Note = files[file].name()
			files[file].PerWindow.Seconds += elapsed().Seconds()
		}
		elapsed = machine.Stopwatch()
		c.report(progress)
	})
	for i, o := range outcomes {
		files[i].Evaluator, files[i].Err = s.Computes(), o.Err
		AddWindows(&files[i].PerWindow, o.Windows)
		if windows.Counted == nil {
			AddPositions(&files[i].PerWindow, o)
		}
	}
	return err
}

// scoreVariants scores files in the host's evaluators. All files take their turn on a part of the
// text while the original's predictions for that part are in the pool's cache.
func (c *comparison) scoreVariants(ctx context.Context, files []*File, windows corpus.Windows) error {
	parts, err := c.cacheableParts(ctx, windows)
	if err != nil {
		return err
	}
	progress := payload.Progress{Total: int64((1 + len(files)) * windows.Len()), Unit: "windows"}
	c.report(progress)
	for _, part := range parts {
		reportOriginal := c.reportFrom(progress).Noted(originalNote)
		progress.Done += int64(part.Len())
		for _, f := range files {
			reportFile := c.reportFrom(progress).Noted(f.name())
			if err := c.scorePart(ctx, f, part, reportOriginal, reportFile); err != nil {
				return err
			}
			progress.Done += int64(part.Len())
		}
	}
	return nil
}

// reportFrom returns a reporter for a piece of work that begins at the given progress.
func (c *comparison) reportFrom(start payload.Progress) payload.Reporter {
	return func(p payload.Progress) {
		c.report(payload.Progress{Done: start.Done + p.Done, Total: start.Total, Unit: start.Unit, Note: p.Note})
	}
}

// cacheableParts divides windows into parts for which the original's predictions fit in memory.
func (c *comparison) cacheableParts(ctx context.Context, windows corpus.Windows) (parts []corpus.Windows, err error) {
	key := c.key(c.Teacher, evaluator.Engine)
	if c.needsLlama() {
		key.Evaluator = llama.Name
	}
	s, err := c.host.Acquire(ctx, key)
	if err != nil {
		return nil, err
	}
	defer c.host.Pool.Release(s)
	longest := slices.MaxFunc(windows.Tokens, func(a, b []int32) int { return len(a) - len(b) })
	for indices := range slices.Chunk(windows.Spread(windows.Len()), s.MaxTeacherWindows(len(longest))) {
		parts = append(parts, windows.Pick(indices))
	}
	return parts, nil
}

// scorePart adds a file's scores on some windows to its result. It first computes the original on
// those windows, unless that was done for another file.
func (c *comparison) scorePart(ctx context.Context, f *File, part corpus.Windows, reportOriginal, report payload.Reporter) error {
	if f.Err != nil {
		return nil
	}
	key := c.key(f.ref, evaluator.Engine)
	key.Teacher, key.SharedTokens = c.Teacher, true
	if c.needsLlama() {
		key = c.key(c.Teacher, llama.Name)
	}
	s, err := c.host.Acquire(ctx, key)
	if err != nil {
		return f.record(err)
	}
	defer c.host.Pool.Release(s)
	if c.needsLlama() { // The slot has the original's rows.
		s.Ignore(pairing.Unpaired(f.match.FileRows()))
		defer s.Ignore(nil)
	} else {
		part = inFileIDs(part, f.match)
	}
	v, err := c.variant(ctx, s, f)
	if err != nil {
		return f.record(err)
	}
	// The original goes first, so that its errors are not blamed on the file.
	computed := func(done int) { reportOriginal(payload.Progress{Done: int64(done)}) }
	if _, err := s.CountedTeacher(ctx, part.Tokens, computed); err != nil {
		return fmt.Errorf("%s: %w", c.Teacher, err)
	}
	f.Evaluator = s.Computes()
	return f.record(addScores(ctx, &f.PerWindow, s, part, v, true, report))
}

// variant returns the variant with which a slot computes a file. The engine has loaded the file
// itself. llama.cpp has loaded the original and gets the file's matrices, as it does in a run.
func (c *comparison) variant(ctx context.Context, s *evaluator.Slot, f *File) (v model.Variant, err error) {
	if s.Key.Evaluator == llama.Name {
		return matricesOf(f.checkpoint.WithTokens(f.match.FileRows()), f.ref, s.Checkpoint)
	}
	if f == c.original {
		return nil, nil
	}
	if f.Bytes, f.Bits, err = level.Assignment(nil).Bytes(s.Config()); err != nil {
		return nil, err
	}
	v, f.RoundedInputs, err = c.asRun(ctx, s, model.Variant{}, nil)
	return v, err
}
