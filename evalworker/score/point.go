package score

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// Point is a point of a run that is exported.
type Point struct {
	front.Compressed
	Run    *rundir.Run
	front  front.Front
	healed string // path of the delta of a healed point, empty for others
	// Refining is the refined form that stands for the point, and Number its number among those of
	// the run; nil if there is none.
	Refining *rundir.Refining
	Number   int
}

// FindPoint opens the run in a folder and the point of its front that [front.Front.Lookup] finds.
func FindPoint(folder, point string) (*Point, error) {
	r, err := rundir.Open(folder)
	if err != nil {
		return nil, err
	}
	front, err := front.Read(folder)
	if err != nil {
		return nil, err
	}
	m, err := front.Lookup(point)
	if err != nil {
		return nil, fault.Mark(fault.ErrJob, err)
	}
	p := &Point{Compressed: m.Compressed, Run: r, front: front}
	if m.Delta != "" {
		p.healed = filepath.Join(folder, filepath.FromSlash(m.Delta))
	}
	all, err := r.ReadRefinings()
	if p.Refining = all.Best(m.Levels); p.Refining != nil {
		p.Number = slices.IndexFunc(all, func(of rundir.Refining) bool { return of.Bank == p.Refining.Bank })
	}
	return p, err
}

// Bank returns the bank that has the levels of the point, nil if it needs none.
func (p *Point) Bank(h *host.Host) (*bank.Bank, error) {
	if p.Refining != nil {
		return h.OpenBank(p.Run.RefinedDir(p.Refining.Bank), p.Refining.Bank)
	}
	return h.Bank(p.Run)
}

// FoldNote tells the users of a file that scales were folded into its norms.
const FoldNote = "Some large channels were scaled down in the norms and up in the matrices " +
	"that read them, which does not change the model's output and keeps " +
	"llama.cpp's kernels precise. LoRA adapters and importance matrices that were " +
	"made for the original do not fit this file; `--fold none` makes a compatible file."

// describe adds what the run says of the point to its model card.
func (p *Point) describe(c *export.Card) {
	if note := p.front.HealingChoice(); p.healed != "" && note != "" {
		c.Notes = append(c.Notes, note+".")
	}
	if h := p.Run.Prepared.Bank; h != nil && h.Fold != "" {
		c.Notes = append(c.Notes, FoldNote)
	}
	if p.Refined != nil {
		c.Notes = append(c.Notes, fmt.Sprintf("The weights were %v; `--refine %d` repeats that.", p.Refined, p.Refined.Tokens))
	}
	for _, note := range space.OverflowNotes(p.Run.Overflows) {
		c.Notes = append(c.Notes, note+".")
	}
	if m := p.front.Shares; m != nil && p.Bytes <= m.WeightsBytes {
		c.Notes = append(c.Notes, fmt.Sprintf("To run it within %s of memory: `%s`", p.Run.Job.Memory, m.Start(c.Title)))
	}
	if d, err := p.Run.Job.DeviceTable(); err == nil && p.Run.Job.OnDevice() {
		how := cmp.Or(d.Device, "the device that it was made for")
		if at := slices.IndexFunc(p.front.Files, func(f front.File) bool { return f.ID == p.ID && f.Split != "" }); at >= 0 {
			how += ", started with `" + p.front.Files[at].Split + "`"
		}
		if p.front.Shares != nil {
			how += ", when half of the context is full"
		}
		c.Notes = append(c.Notes, fmt.Sprintf("Estimated from the speed of its quantization types, it generates %s tokens per second (%s) on %s.", p.Speed(), p.front.OtherSpeeds(p.Bytes), how))
	}
	c.Seed = &p.Run.Job.Seed
	add := func(name string, bytes int64, m *front.Measured) {
		if m != nil {
			c.Scores = append(c.Scores, export.CardScore{Name: name, Bytes: bytes, Scores: m.Scores, Windows: m.Windows, ScoredWith: p.front.Numerics})
		}
	}
	add("this point, "+p.ID, p.Bytes, p.HeldOut)
	add("dense", p.front.DenseBytes, p.front.Dense)
	if len(c.Scores) > 0 {
		c.Notes = append(c.Notes, "The sizes in the table of held-out scores do not include file metadata.")
	}
}

// OfRun returns the input that scores a point of a run, named as [front.Front.Lookup] takes it, as
// the run itself did: on its held-out windows, unless in names a text or a task, and with its
// numerics.
func OfRun(folder, point string, in Input) (Input, error) {
	p, err := FindPoint(folder, point)
	if err != nil {
		return in, err
	}
	r, m := p.Run, p.Compressed
	in.Model, in.Teacher, in.Numerics, in.SeqLen = r.Job.Model, r.Job.Teacher, cmp.Or(in.Numerics, r.Prepared.Numerics), r.Prepared.SeqLen
	in.bytes, in.bits, in.asBytes = m.Bytes, m.Bits, r.Prepared.Reading == corpus.AsBytes
	in.asLlamaCpp = r.Prepared.AsLlamaCpp
	if r.Job.Original() == r.Job.PrunedFrom {
		in.unpruned = r.Job.PrunedFrom
	}
	in.Config = filepath.Join(folder, filepath.FromSlash(m.Config))
	if p.Refining != nil {
		in.Bank = r.RefinedDir(p.Refining.Bank)
	} else if r.Prepared.Bank != nil {
		in.Bank = r.BankDir()
	}
	in.Delta = cmp.Or(p.healed, in.Delta)
	if in.Text == "" && in.Task == "" {
		in.own, err = r.FinalWindows()
		in.own = in.own.First(cmp.Or(in.MaxWindows, in.own.Len()))
	}
	return in, err
}

// sizeLimit returns the smallest of the job's sizes that the point fits into, 0 if there is none.
func (p *Point) sizeLimit() (limit int64) {
	targets := p.Run.Sizes()
	if t, err := search.ParseTarget(p.Run.Job.Target); err == nil && t.Kind == search.TargetSize {
		targets = append(targets, t)
	}
	for _, t := range targets {
		if n := int64(t.Value); n >= p.Bytes && (limit == 0 || n < limit) {
			limit = n
		}
	}
	return limit
}
