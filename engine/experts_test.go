package engine

import (
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// loadMixture loads a converted folder.
func loadMixture(t *testing.T, c *modeltest.Converted, o Options) (*Model, *model.Checkpoint) {
	t.Helper()
	ck, err := model.OpenAny(c.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	m, err := Load(ck, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return m, ck
}

// gradientsOf returns the whole gradient of the mean NLL for each unit.
func gradientsOf(t *testing.T, m *Model, windows [][]int32) map[string][]float32 {
	t.Helper()
	all := map[string][]float32{}
	_, err := m.Gradient(t.Context(), windows, nil, Loss{}, nil, func(p *Product) error {
		rows, cols := p.Shape()
		all[p.Name] = make([]float32, rows*cols)
		p.Rows(all[p.Name], 0, rows/3) // in two parts that end within an expert
		p.Rows(all[p.Name][rows/3*cols:], rows/3, rows)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestListedLikeTransformers compares log-probabilities, also of generated tokens, and gradients.
func TestListedLikeTransformers(t *testing.T) {
	for name, c := range modeltest.ConvertedFamilies() {
		m, ck := loadMixture(t, c, Options{Threads: 2})
		var windows [][]int32
		for n := 2; n <= len(c.Tokens); n++ {
			windows = append(windows, c.Tokens[:n])
		}
		scores, err := m.Score(t.Context(), windows, nil, []model.Variant{nil}, nil)
		if err != nil || scores[0].Err != nil {
			t.Fatal(name, err, scores)
		}
		before := 0.0
		for i, w := range scores[0].Windows {
			// LongRoPE gives a short window other frequencies than the whole text has.
			short := m.config.LongInvFreq() != nil && i < m.config.RopeScaling.OriginalMaxPositions
			if got := before - w.NLL; !short && math.Abs(got-c.LogProbs[i]) > 5e-5 {
				t.Errorf("%s: token %d has %.5f, want %.5f", name, i+1, got, c.LogProbs[i])
			}
			before = w.NLL
		}
		_, err = m.Generate(t.Context(), c.Tokens[:1], len(c.Tokens), func(_ int, text []int32, logits []float32) int32 {
			sum, next := 0.0, c.Tokens[len(text)]
			for _, x := range logits {
				sum += math.Exp(float64(x))
			}
			if got := float64(logits[next]) - math.Log(sum); math.Abs(got-c.LogProbs[len(text)-1]) > 5e-5 {
				t.Errorf("%s: generated token %d has %.5f", name, len(text), got)
			}
			return next
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if c.Gradients == nil {
			continue
		}
		got := gradientsOf(t, m, [][]int32{c.Tokens})
		for _, unit := range ck.Config().Matrices() {
			sum, squares := 0.0, 0.0
			for i, x := range got[unit.Name] {
				sum, squares = sum+float64(x)*math.Sin(float64(i+1)), squares+float64(x)*float64(x)
			}
			text := c.Gradients[unit.Name]
			if ck.Config().MTP()[unit.Name] {
				if got[unit.Name] == nil || squares != 0 {
					t.Errorf("%s: the gradient of %s is not zero", name, unit.Name)
				}
				continue
			}
			if want, _ := strconv.ParseFloat(text[strings.LastIndexByte(text, ' ')+1:], 64); squares == 0 || math.Abs(sum-want) > 1e-4*math.Sqrt(squares) {
				t.Errorf("%s: the gradient of %s sums to %g, want %g", name, unit.Name, sum, want)
			}
		}
	}
}

// wideMixture returns a mixture whose experts have more rows than are decoded at a time, and no
// multiple of a panel, with windows that give an expert more than one block of rows.
func wideMixture() (*modeltest.Converted, [][]int32) {
	c := modeltest.ConvertedFamilies()["granitemoe"]
	const width = expertRows + 24
	c.Config["intermediate_size"] = width
	for name := range c.Shapes {
		if strings.Contains(name, "input_linear") {
			c.Shapes[name][1] = 2 * width
		} else if strings.Contains(name, "output_linear") {
			c.Shapes[name][2] = width
		}
	}
	windows := make([][]int32, 3)
	for i := range 700 {
		windows[i%3] = append(windows[i%3], int32(i*i*7%251))
	}
	return c, windows
}

// TestExpertsSameBits checks that threads, and so batches, change neither gradients nor inputs.
func TestExpertsSameBits(t *testing.T) {
	c, windows := wideMixture()
	for _, numerics := range []Numerics{Exact, Fast} {
		var gradients []map[string][]float32
		var grams [2][]Gram
		for i, threads := range []int{1, 3} {
			m, _ := loadMixture(t, c, Options{Threads: threads, Numerics: numerics})
			gradients = append(gradients, gradientsOf(t, m, windows))
			if err := m.Calibrate(t.Context(), windows, 1, 2, func(_ int, of []Gram) error { grams[i] = of; return nil }, nil); err != nil {
				t.Fatal(err)
			}
		}
		if !reflect.DeepEqual(gradients[0], gradients[1]) || !reflect.DeepEqual(grams[0], grams[1]) {
			t.Errorf("%v: the results depend on the threads", numerics)
		}
		// Each position passes two experts, so their sums are twice the block's.
		in, last := grams[0][2], grams[0][3]
		total, tokens := 0.0, 0
		for e, sums := range in.ByExpert {
			total, tokens = total+float64(sums[5]), tokens+last.Experts[e]
		}
		if want := 2 * in.Squares()[5]; math.Abs(total-want) > 0.01*want || tokens != 2*700 || last.Sum != nil || last.Peak == 0 {
			t.Errorf("%v: %d tokens, squares %g, want %g", numerics, tokens, total, want)
		}
	}
}

// TestExpertChanges compares the first-order change by a level with the change of the loss itself,
// and the ways of reading a stack's gradient with each other. It takes the last block, after which
// nothing is routed.
func TestExpertChanges(t *testing.T) {
	c, windows := wideMixture()
	m, ck := loadMixture(t, c, Options{Threads: 2})
	whole := gradientsOf(t, m, windows)
	for _, unit := range []string{"blk.1.ffn_gate_exps.weight", "blk.1.ffn_down_exps.weight"} {
		dense, _ := model.Dense(ck, unit)
		moved := func(step float32) model.Replacement {
			w := model.Decode(dense)
			for i := range w.Data {
				w.Data[i] += step * whole[unit][i]
			}
			return model.Replacement{Name: strconv.Itoa(int(step)), Weights: w}
		}
		up, rows := moved(200), make([]int, 0)
		for r := range up.Weights.(*model.Matrix).Rows {
			rows = append(rows, r)
		}
		sum := func(x []float32) (s float64) {
			for _, v := range x {
				s += float64(v)
			}
			return s
		}
		var first, byRows float64
		_, err := m.Gradient(t.Context(), windows, nil, Loss{}, func(name string) bool { return name == unit }, func(p *Product) error {
			changes, err := p.Changes(dense, []model.Replacement{up})
			if err != nil {
				return err
			}
			each, err := p.RowChanges(rows, dense, []model.Weights{up.Weights})
			first, byRows = sum(changes[0].Segments), sum(each[0].Segments)
			indices, some := []int32{3, 70, int32(len(whole[unit]) - 1)}, make([]float32, 3)
			p.At(some, indices)
			for i, at := range indices {
				if want := whole[unit][at]; math.Abs(float64(some[i]-want)) > 1e-4*float64(slices.Max(whole[unit])) {
					t.Errorf("%s: element %d is %g, want %g", unit, at, some[i], want)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		scores, err := m.Score(t.Context(), windows, nil, []model.Variant{{unit: up}, {unit: moved(-200)}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		want := 0.0
		for i := range windows {
			want += (scores[0].Windows[i].NLL - scores[1].Windows[i].NLL) / 2 / float64(700-len(windows))
		}
		if want <= 0 || math.Abs(first-want) > 0.02*want || math.Abs(byRows-first) > 1e-3*first {
			t.Errorf("%s: changes of %g and, by rows, %g; want %g", unit, first, byRows, want)
		}
	}
}

// TestOtherMixturesAreLeftAlone checks that a key or a tensor without a place here keeps a file
// from the engine.
func TestOtherMixturesAreLeftAlone(t *testing.T) {
	for name, change := range map[string]func(*modeltest.GGUF){
		"":             func(*modeltest.GGUF) {},
		"scaled":       func(g *modeltest.GGUF) { g.Set("qwen3moe.expert_weights_scale", float32(2.5)) },
		"unknown key":  func(g *modeltest.GGUF) { g.Set("qwen3moe.attention.sinks", uint32(4)) },
		"other tensor": func(g *modeltest.GGUF) { g.Tensor("blk.1.attn_q_norm.weight").Name = "blk.1.attn_sinks.weight" },
	} {
		g := modeltest.KnownMixture()
		change(g)
		path := filepath.Join(t.TempDir(), "m.gguf")
		if err := os.WriteFile(path, g.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		ck, err := model.OpenAny(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := Supports(ck.Config()); got != (name == "") {
			t.Errorf("%q: supported: %t", name, got)
		}
		_ = ck.Close()
	}
}

// TestRouting changes a matrix before the routers of both blocks, between them and after them, and
// compares the count with the choices themselves.
func TestRouting(t *testing.T) {
	c := modeltest.ConvertedFamilies()["mixtral"]
	m, ck := loadMixture(t, c, Options{Threads: 1, Cache: 1 << 24})
	windows := [][]int32{c.Tokens}
	teacher, err := m.Teach(t.Context(), windows, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	lastChoices := func() []int { return slices.Clone(m.work.routes.expert[:2*(len(c.Tokens)-1)]) }
	original := lastChoices()
	var all []model.Variant
	for _, unit := range []string{"blk.0.attn_v.weight", "blk.1.ffn_down_exps.weight", "blk.1.attn_v.weight"} {
		all = append(all, model.Variant{unit: scaledUnit(t, ck, unit, -20)})
	}
	got, err := m.Score(t.Context(), windows, teacher, all, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Teach(t.Context(), windows, all[2], nil); err != nil {
		t.Fatal(err)
	}
	want, changed := Routing{Choices: 2 * (len(c.Tokens) - 1)}, lastChoices()
	for at := 0; at < len(original); at += 2 {
		if !slices.Contains(changed[at:at+2], original[at]) || !slices.Contains(changed[at:at+2], original[at+1]) {
			want.Other++
		}
	}
	if got[2].Routing != want || want.Other == 0 || got[1].Routing.Other != 0 || got[0].Routing.Other <= want.Choices/2 {
		t.Errorf("got %v, %v and %v; want over half, none and %v", got[0].Routing, got[1].Routing, got[2].Routing, want)
	}
}
