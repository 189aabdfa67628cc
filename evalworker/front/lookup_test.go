package front

import (
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
)

// measuredAt returns scores on held-out text with a KL divergence.
func measuredAt(kl float64) *Measured {
	return &Measured{Scores: objective.Scores[objective.Mean]{KL: objective.Mean{Value: kl}}}
}

// TestOneAnswer checks that the file, the marked row, "best" and the sentence about the answer are
// the same model, whether fine-tuning made it better or worse.
func TestOneAnswer(t *testing.T) {
	point := func(id string, bytes int64, kl float64, answer bool) Point {
		p := Point{Compressed: Compressed{ID: id, HeldOut: measuredAt(kl)}, Answer: answer}
		p.Bytes = bytes
		return p
	}
	healed := func(of string, bytes int64, kl float64) Healed {
		return Healed{ID: of + HealedSuffix, Parent: of, Bytes: bytes, Delta: "heal/" + of, HeldOut: measuredAt(kl)}
	}
	target := jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF, Target: "size=4kB"}
	whole := jobs.Run{Model: "m.gguf", Deployable: jobs.DeployableGGUF, Sizes: []string{"6kB", "4kB"}}
	points := []Point{point("a", 2000, 0.5, true), point("b", 4000, 0.2, true), point("c", 6000, 0.1, true), point("d", 8000, 0.01, true)}
	for name, c := range map[string]struct {
		job    jobs.Run
		front  Front
		files  []File
		best   string
		chosen []string
	}{
		"target":          {target, Front{Points: []Point{point("a", 3000, 0.3, false), points[1]}}, []File{{Path: "m-4kB.gguf", ID: "b", Size: "4kB"}}, "b", []string{"b"}},
		"healed":          {target, Front{Points: points[1:2], Healed: []Healed{healed("b", 4000, 0.1)}}, []File{{Path: "m-4kB.gguf", ID: "b-healed", Size: "4kB"}}, "b-healed", []string{"b-healed"}},
		"worse by it":     {target, Front{Points: points[1:2], Healed: []Healed{healed("b", 4000, 0.3)}}, []File{{Path: "m-4kB.gguf", ID: "b", Size: "4kB"}}, "b", []string{"b"}},
		"several files":   {whole, Front{Points: points}, []File{{Path: "m-4kB.gguf", ID: "b", Size: "4kB"}, {Path: "m-6kB.gguf", ID: "c", Size: "6kB"}}, "c", []string{"b", "c"}},
		"no longer fits":  {whole, Front{Points: points, Healed: []Healed{healed("b", 4100, 0.01)}}, []File{{Path: "m-4kB.gguf", ID: "b", Size: "4kB"}, {Path: "m-6kB.gguf", ID: "b-healed", Size: "6kB"}}, "b-healed", []string{"b", "b-healed"}},
		"no files":        {jobs.Run{}, Front{Points: points}, nil, "d", []string{"a", "b", "c", "d"}},
		"folder for vllm": {jobs.Run{Model: "/m", Deployable: jobs.DeployableVLLM, Target: "bpw=4"}, Front{Points: points[1:2]}, []File{{Path: "m-4bpw", ID: "b", Size: "4bpw"}}, "b", []string{"b"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := c.front
			f.Files = f.FilesOf(c.job)
			if len(f.Files) != len(c.files) {
				t.Fatalf("files %v, want %v", f.Files, c.files)
			}
			for i, want := range c.files {
				if f.Files[i] != want {
					t.Errorf("file %v, want %v", f.Files[i], want)
				}
			}
			if best, ok := f.Best(); !ok || best.ID != c.best {
				t.Errorf("the best is %q, want %s", best.ID, c.best)
			}
			if m, err := f.Lookup("best"); err != nil || m.ID != c.best {
				t.Errorf(`"best" is %q, %v, want %s`, m.ID, err, c.best)
			}
			var chosen []string
			for _, p := range f.Points {
				for _, m := range f.forms(p) {
					if f.Chosen(m.ID) {
						chosen = append(chosen, m.ID)
					}
				}
			}
			if len(chosen) != len(c.chosen) {
				t.Errorf("%v are marked, want %v", chosen, c.chosen)
			}
			for _, file := range f.Files {
				if !slices.ContainsFunc(f.Answers(), func(m Model) bool { return m.ID == file.ID }) {
					t.Errorf("%s is not among the answers", file.ID)
				}
			}
		})
	}
}

// TestBestOfSize checks that who asks for a size gets the best model that fits, also where a
// smaller one is better than a larger one, and where the one that fits best was only scored by the
// search.
func TestBestOfSize(t *testing.T) {
	point := func(id string, bytes int64, heldOut, searched float64) Point {
		p := Point{Compressed: Compressed{ID: id}, Search: measuredAt(searched)}
		if p.Bytes = bytes; heldOut > 0 {
			p.HeldOut = measuredAt(heldOut)
		}
		return p
	}
	f := Front{Points: []Point{
		point("a", 1000, 3.4, 3.3), point("b", 1400, 4.2, 4.4), point("c", 1900, 2, 2.1), point("d", 1920, 0, 1.9), point("e", 2500, 0, 1.5),
		point("f", 2600, 0, 2.2), point("g", 3000, 1, 1),
	}}
	for bytes, want := range map[float64]string{1000: "a", 1500: "a", 1900: "c", 1950: "c", 2500: "e", 2700: "e", 9000: "g"} {
		if m, err := f.within(bytes); err != nil || m.ID != want {
			t.Errorf("of at most %v bytes: %q, %v, want %s", bytes, m.ID, err, want)
		}
	}
	if _, err := f.within(999); err == nil {
		t.Error("a model of less than the smallest size")
	}
}

// TestBestByObjective checks that the job's objective picks the best of a size, and KL where that
// sees no difference.
func TestBestByObjective(t *testing.T) {
	point := func(id string, bytes int64, kl, nll, accuracy float64) Point {
		p := Point{Compressed: Compressed{ID: id, HeldOut: measuredAt(kl)}, Search: measuredAt(kl)}
		p.Bytes, p.HeldOut.NLL.Value, p.HeldOut.Task = bytes, nll, &TaskScore{}
		p.HeldOut.Task.Accuracy.Value = accuracy
		return p
	}
	unmeasured := point("e", 1900, 0.05, 0, 0)
	unmeasured.HeldOut = nil
	f := Front{Points: []Point{point("a", 1000, 0.3, 2.3, 0.7), point("b", 1100, 0.4, 2.1, 0.7), point("c", 1200, 0.2, 2.2, 0.6), unmeasured}}
	for quality, want := range map[string]string{"kl": "e", "nll": "b", "error": "a"} {
		if m, err := f.Of(jobs.Run{Objectives: []string{"bytes", quality}}).Lookup("size=2kB"); err != nil || m.ID != want {
			t.Errorf("by %s: %q, %v, want %s", quality, m.ID, err, want)
		}
	}
}
