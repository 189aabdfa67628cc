package front

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// HealedSuffix is appended to the id of a point for its healed form.
const HealedSuffix = "-healed"

// Model is a model of a front in a form that can be exported: a point, a baseline or a mix as it
// is, or a point after fine-tuning, whose id ends in "-healed".
type Model struct {
	Compressed
	Delta       string // file below the run folder with the fine-tuning; empty: none
	DeltaDigest string // SHA-256 of that file
	Uniform     string // id of the uniform baseline of the point's size; empty: none was measured
	kl          float64
}

// File is a file or folder that a run ends with, for the runtime that the job names.
type File struct {
	Path string `json:"path"` // below the run folder
	ID   string `json:"id"`   // of the point in it
	Size string `json:"size"` // as the job asks for it: 4.5GB, 3bpw
	// Split has llama.cpp's flags that share the file out between the card of the job's device and
	// its CPU; empty if it needs none.
	Split string `json:"split,omitempty"`
	// SpeedCost is the price in KL of the best mix of its size that has the job's speed, over the
	// price of the best one at any speed; 0 if the job asks for none.
	SpeedCost float64 `json:"speed_cost,omitempty"`
}

// Names returns the paths below the run folder of the file and of what can belong to it there: its
// card and an adapter. A folder holds its own.
func (f File) Names() []string { return f.NamesAt(f.Path) }

// NamesAt is [File.Names] for a copy of the file at a path, which may have any ending.
func (f File) NamesAt(path string) []string {
	if !strings.HasSuffix(f.Path, ".gguf") {
		return []string{path}
	}
	return append([]string{path}, writer.Beside(path)...)
}

// Best returns the one answer of a run: what is in its file, the last one if there are several. A
// run that writes none has the search's answer or, if there are several at different sizes, the best
// by the job's objectives, see [Front.Of]. ok is false if the front has no answer.
func (f Front) Best() (m Model, ok bool) {
	if len(f.Files) > 0 {
		m, err := f.byID(f.Files[len(f.Files)-1].ID)
		return m, err == nil
	}
	for _, p := range f.Points {
		if !p.Answer {
			continue
		}
		for _, n := range f.forms(p) {
			if !ok || f.order(n, m) < 0 {
				m, ok = n, true
			}
		}
	}
	return m, ok
}

// Chosen reports whether the model with the given id is what the run ends with: the model of one of
// its files or, if it writes none, an answer of the search. An answer that fine-tuning made better
// has its healed form chosen.
func (f Front) Chosen(id string) bool {
	if len(f.Files) > 0 {
		return slices.ContainsFunc(f.Files, func(n File) bool { return n.ID == id })
	}
	return slices.ContainsFunc(f.Points, func(p Point) bool { return p.Answer && f.form(p).ID == id })
}

// Answers returns the models that the run ends with, see [Front.Chosen], and the other answers of
// its search, in the order of Points.
func (f Front) Answers() (all []Model) {
	for _, p := range f.Points {
		forms := f.forms(p)
		chosen := slices.DeleteFunc(slices.Clone(forms), func(m Model) bool { return !f.Chosen(m.ID) })
		if len(chosen) == 0 && p.Answer {
			chosen = forms[:1]
		}
		all = append(all, chosen...)
	}
	return all
}

// forms returns a point as it is and, if it was fine-tuned, after that.
func (f Front) forms(p Point) []Model {
	m := Model{Compressed: p.Compressed, kl: p.KL()}
	if p.Uniform != nil {
		m.Uniform = p.Uniform.ID
	}
	list := []Model{m}
	for _, h := range f.Healed {
		if h.Parent == p.ID && h.HeldOut != nil {
			list = append(list, h.model(m))
		}
	}
	return list
}

// form returns the better form of a point.
func (f Front) form(p Point) Model {
	return slices.MinFunc(f.forms(p), f.order)
}

// order compares two models, the better one first: on held-out text by the front's objective, and
// by their KL divergences where that does not tell them apart.
func (f Front) order(a, b Model) int {
	by := 0
	switch x, y := a.HeldOut, b.HeldOut; {
	case x == nil || y == nil:
	case x.Numbers != nil && y.Numbers != nil:
		by = cmp.Compare(f.Fitness.Signed(x.Numbers[f.Fitness.Name()]), f.Fitness.Signed(y.Numbers[f.Fitness.Name()]))
	case f.quality == objective.NLL:
		by = cmp.Compare(x.NLL.Value, y.NLL.Value)
	case f.quality == objective.Error && x.Task != nil && y.Task != nil:
		by = cmp.Compare(y.Task.Accuracy.Value, x.Task.Accuracy.Value)
	}
	return cmp.Or(by, cmp.Compare(a.kl, b.kl))
}

// model returns the fine-tuned form of a model.
func (h Healed) model(of Model) Model {
	of.ID, of.Bytes, of.Bits, of.HeldOut = h.ID, h.Bytes, h.Bits, h.HeldOut
	of.Delta, of.DeltaDigest, of.kl = h.Delta, h.DeltaDigest, h.HeldOut.KL.Value
	return of
}

// Lookup returns the model that a user names: "best", see [Front.Best]; "size=90MB", the best of at
// most that size by the job's objectives; the id of a point, baseline or mix, or the beginning of
// it; and each with "-healed" after it for what fine-tuning made of it.
func (f Front) Lookup(name string) (Model, error) {
	if t, err := search.ParseTarget(name); err == nil && t.Kind == search.TargetSize {
		return f.within(t.Value)
	}
	switch {
	case name == "best"+HealedSuffix && len(f.Healed) == 1: // an answer can be better than it as it is
		name = f.Healed[0].ID
	case name == "best" || name == "best"+HealedSuffix:
		best, ok := f.Best()
		if !ok {
			return best, errors.New("evalworker: the Pareto front has no selected model: give the id of a point")
		}
		if name == "best" {
			return best, nil
		}
		name = strings.TrimSuffix(best.ID, HealedSuffix) + HealedSuffix
	}
	return f.byID(name)
}

// byID returns the model with an id, or with one that begins so.
func (f Front) byID(id string) (Model, error) {
	id, healed := strings.CutSuffix(id, HealedSuffix)
	c, err := f.compressed(id)
	m := Model{Compressed: c}
	if err != nil {
		return m, err
	}
	if at := slices.IndexFunc(f.Points, func(p Point) bool { return p.ID == c.ID }); at >= 0 {
		m = f.forms(f.Points[at])[0]
	}
	if !healed {
		return m, nil
	}
	at := slices.IndexFunc(f.Healed, func(h Healed) bool { return h.Parent == c.ID })
	if at < 0 {
		return m, fmt.Errorf("evalworker: point %s of the front was not healed", c.ID)
	}
	return f.Healed[at].model(m), nil
}

// Find returns the point, baseline or mix whose id is id or, if there is only one, begins with it.
// It takes the names of [Front.Lookup] and returns what that does, without its fine-tuning.
func (f Front) Find(id string) (Compressed, error) {
	m, err := f.Lookup(id)
	if err != nil || m.Delta == "" {
		return m.Compressed, err
	}
	return f.compressed(strings.TrimSuffix(m.ID, HealedSuffix))
}

// compressed returns the point, baseline or mix whose id begins with id.
func (f Front) compressed(id string) (Compressed, error) {
	var all []Compressed
	for _, p := range f.Points {
		all = append(all, p.Compressed)
	}
	for _, b := range f.Baselines {
		all = append(all, b.Compressed)
	}
	all = append(all, f.Mixes...)
	all = slices.DeleteFunc(all, func(c Compressed) bool { return id == "" || !strings.HasPrefix(c.ID, id) })
	slices.SortFunc(all, Compare)
	all = slices.CompactFunc(all, func(a, b Compressed) bool { return a.ID == b.ID }) // a point can also be a baseline
	switch len(all) {
	case 0:
		return Compressed{}, fmt.Errorf("evalworker: the front has no point %q (paretopress front shows them)", id)
	case 1:
		return all[0], nil
	}
	return Compressed{}, fmt.Errorf("evalworker: %d points of the front have ids that begin with %q", len(all), id)
}

// muchLarger is the ratio of sizes from which on a model that was not measured on held-out text can
// take the place of one that was.
const muchLarger = 1.05

// within returns the best model of at most the given number of bytes: of those that were measured
// on held-out text the best there, see [Front.order]. Where KL decides, the search may have a larger
// one that was better in its scores alone. That one has to be larger by muchLarger: nearly equal
// ones differ by luck.
func (f Front) within(bytes float64) (best Model, err error) {
	measured := slices.ContainsFunc(f.Points, func(p Point) bool { return p.HeldOut != nil })
	found, smallest := false, int64(0)
	searched := math.Inf(1) // KL divergence of the best one in the search
	for _, p := range f.Points {
		for _, m := range f.forms(p) {
			if smallest == 0 || m.Bytes < smallest {
				smallest = m.Bytes
			}
			if measured && m.HeldOut == nil || float64(m.Bytes) > bytes {
				continue
			}
			// Among models without measurements, the largest wins.
			if !found || cmp.Or(f.order(m, best), cmp.Compare(best.Bytes, m.Bytes)) < 0 {
				best, found, searched = m, true, p.searched()
			}
		}
	}
	if measured && best.Delta == "" && (!found || f.Fitness == "" && f.quality != objective.NLL && f.quality != objective.Error) {
		for _, p := range f.Points {
			if p.HeldOut == nil && float64(p.Bytes) <= bytes && float64(p.Bytes) >= muchLarger*float64(best.Bytes) && p.searched() < searched {
				best, found, searched = f.forms(p)[0], true, p.searched()
			}
		}
	}
	if !found {
		return best, fmt.Errorf("evalworker: the front has no point of at most %.0f bytes: the smallest has %d", bytes, smallest)
	}
	return best, nil
}

// searched returns the KL divergence of a point in the search, infinity if there it has none.
func (n Point) searched() float64 {
	if n.Search == nil {
		return math.Inf(1)
	}
	return n.Search.KL.Value
}

// FilesOf returns the files that a run of the job ends with, given its front.
func (f Front) FilesOf(job jobs.Run) (files []File) {
	f.Files = nil // so that Best returns the search's answer
	for _, n := range job.Files() {
		m, ok := f.Best()
		if n.Bytes > 0 {
			var err error
			m, err = f.within(float64(n.Bytes))
			ok = err == nil
		}
		if ok {
			files = append(files, File{Path: n.Name, ID: m.ID, Size: n.Size})
		}
	}
	return files
}

// KL returns the KL divergence of a point on the most text that it was scored on.
func (n Point) KL() float64 {
	if n.HeldOut != nil {
		return n.HeldOut.KL.Value
	}
	return n.searched()
}
