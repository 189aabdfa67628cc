package evalworker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// oracleQuestion is a line that [Workbench.Answer] reads.
type oracleQuestion struct {
	Levels  []int  `json:"levels"`  // the index of a level for each unit
	Part    string `json:"part"`    // search, the default, or held-out
	Windows []int  `json:"windows"` // indices in that part; by default all
}

// oracleAnswer is a line that [Workbench.Answer] writes.
type oracleAnswer struct {
	ID     string  `json:"id"`
	Bytes  int64   `json:"bytes"`
	Bits   float64 `json:"bits_per_weight"`
	Tokens int64   `json:"tokens"`

	objective.Scores[float64]
	objective.StdErrors

	Numbers objective.Numbers `json:"numbers,omitempty"`
}

// Answer scores candidates of a prepared run for an optimiser in another process, with the model
// loaded once. It first writes a line of JSON with the run's space, its bank and the numbers of its
// windows. Then it answers each line of questions with a line of scores, or of an error if the
// question is wrong or its candidate fails, until they end. Levels are built as candidates need them,
// and scores are kept in the run's folder. docs/guides/research.md describes the lines.
func (w *Workbench) Answer(ctx context.Context, folder string, questions io.Reader, answers io.Writer) error {
	r, err := rundir.Open(folder)
	if err != nil {
		return err
	}
	first := map[string]any{"space": r.Space, "seq_len": r.Prepared.SeqLen,
		"windows": map[string]int{rundir.PartSearch: len(r.Prepared.Search), rundir.PartHeldOut: len(r.Prepared.HeldOut)}}
	if r.Prepared.Bank != nil {
		first["bank"] = r.BankDir()
	}
	out := json.NewEncoder(answers)
	if err := out.Encode(first); err != nil {
		return err
	}
	for lines := bufio.NewReader(questions); ; {
		line, err := nextLine(ctx, lines)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if len(bytes.TrimSpace(line)) > 0 {
			a, err := w.answer(ctx, r, line)
			if errors.Is(err, fault.ErrCandidate) {
				err = out.Encode(map[string]string{"error": err.Error()})
			} else if err == nil {
				err = out.Encode(a)
			}
			if err != nil {
				return err
			}
		}
		if err != nil {
			return nil
		}
	}
}

// nextLine reads a line, unless ctx ends first.
func nextLine(ctx context.Context, r *bufio.Reader) ([]byte, error) {
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = r.ReadBytes('\n')
		done <- err
	}()
	select {
	case err := <-done:
		return line, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// answer scores the candidate of a question as the trial of an ask.
func (w *Workbench) answer(ctx context.Context, r *rundir.Run, line []byte) (a oracleAnswer, err error) {
	var q oracleQuestion
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	switch err = d.Decode(&q); {
	case err != nil:
		err = fmt.Errorf(`%w; want a line such as {"levels": [0, 2, 1], "part": "held-out", "windows": [0, 1]}`, err)
	case q.Part != "" && q.Part != rundir.PartSearch && q.Part != rundir.PartHeldOut:
		err = fmt.Errorf("part %q is neither %s nor %s", q.Part, rundir.PartSearch, rundir.PartHeldOut)
	default:
		slices.Sort(q.Windows)
		q.Windows, err = slices.Compact(q.Windows), r.Space.Check(q.Levels)
	}
	if err != nil {
		return a, fault.Mark(fault.ErrCandidate, err)
	}
	ask := rundir.Ask{Part: cmp.Or(q.Part, rundir.PartSearch), Trials: []search.Trial{{Candidate: q.Levels, Windows: q.Windows}}}
	part, err := r.Windows(ask.Part)
	if err != nil {
		return a, err
	}
	t := &ask.Trials[0]
	for i := 0; q.Windows == nil && i < part.Len(); i++ {
		t.Windows = append(t.Windows, i)
	}
	phenotype, digest, err := r.Identify(*t, part)
	if err != nil {
		return a, err
	}
	name := fmt.Sprintf("%s/%x-ask.json", jobdir.Scores, rand.Text()[:16]) // several processes may ask
	if err := durable.Write(filepath.Join(r.Folder, name), durable.EncodeJSON(ask)); err != nil {
		return a, err
	}
	defer func() { _ = os.Remove(filepath.Join(r.Folder, name)) }() // jobs rm takes what stays
	l := &local{bench: w, folder: r.Folder}
	if err := l.measure(ctx, r, name, ask.Trials, 0, 1); err != nil {
		return a, err
	}
	s, _, err := r.ReadScore(digest)
	if err != nil || s.Failed != "" {
		return a, cmp.Or(err, fault.Mark(fault.ErrCandidate, errors.New(s.Failed)))
	}
	errs := objective.Map(s.Means(), func(m objective.Mean) float64 { return m.Error })
	return oracleAnswer{front.PointID(phenotype), r.Space.Bytes(t.Candidate), r.Space.BitsPerWeight(t.Candidate), s.Total(),
		objective.Values(s.Means()), objective.StdErrorsOf(errs), s.Numbers}, nil
}
