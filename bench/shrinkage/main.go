// Command shrinkage measures how strongly the Gram matrices of a model's inputs should be pulled
// towards their diagonal before levels are built from them: see package obs. It rounds every third
// block at some levels, for each strength, and compares the KL divergences on texts that the levels
// were not calibrated on.
//
//	go run ./bench/shrinkage -model DIR -text book.txt -levels cd-3b-g64 other.txt …
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// strength is the amount added to the diagonal, as a fraction of each element: a constant plus a
// multiple of the ratio of columns to tokens.
type strength struct{ constant, perToken float64 }

var strengths = []strength{{0, 0}, {0.25, 0}, {0.1, 1}, {0.25, 1}, {0.5, 1}}

const (
	size  = 512 // tokens of a window
	every = 3   // blocks, of which one is rounded
)

func main() {
	log.SetFlags(0)
	name := flag.String("model", model.Builtin, "folder or GGUF file")
	text := flag.String("text", "", "text to calibrate on")
	tokens := flag.Int("tokens", 1<<14, "tokens to calibrate on")
	names := flag.String("levels", "cd-3b-g64,cd-4b-g64,sparsegpt-0.50", "levels to compare at")
	judged := flag.Int("windows", 6, "windows of each text that judges")
	flag.Parse()
	if err := run(*name, *text, *tokens, *judged, strings.Split(*names, ","), flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(name, text string, tokens, judged int, names, others []string) error {
	ck, err := model.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }()
	m, err := engine.Load(ck, engine.Options{})
	if err != nil {
		return err
	}
	defer m.Close()
	calibration, err := windows(ck, text, tokens/size)
	if err != nil {
		return err
	}
	variants := make([]model.Variant, len(names)*len(strengths)) // by level, then strength
	for i := range variants {
		variants[i] = model.Variant{}
	}
	err = m.Calibrate(context.Background(), calibration, 0, ck.Config().Layers, func(block int, grams []engine.Gram) error {
		if block%every != every/2 {
			return nil
		}
		for _, g := range grams {
			if err := build(ck, g, names, variants); err != nil {
				return err
			}
		}
		return nil
	}, nil)
	if err != nil {
		return err
	}
	for _, other := range others {
		w, err := windows(ck, other, judged)
		if err != nil {
			return err
		}
		teacher, err := m.Teach(context.Background(), w, nil, nil)
		if err != nil {
			return err
		}
		outcomes, err := m.Score(context.Background(), w, teacher, variants, nil)
		if err != nil {
			return err
		}
		for i, o := range outcomes {
			at := strengths[i%len(strengths)]
			fmt.Printf("%s  %-16s %.2f + %.0f·columns/tokens  %s\n", other, names[i/len(strengths)], at.constant, at.perToken, compare(o, outcomes[i-i%len(strengths)]))
		}
	}
	return nil
}

// windows returns n windows, spread over a text.
func windows(ck *model.Checkpoint, name string, n int) (out [][]int32, err error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	tokenizer, err := ck.Tokenizer()
	if err != nil {
		return nil, err
	}
	all := slices.Collect(slices.Chunk(tokenizer.Encode(text), size))
	all = all[:len(all)-1] // the last one may be short
	for i := range min(n, len(all)) {
		out = append(out, all[i*len(all)/min(n, len(all))])
	}
	return out, nil
}

// build adds the levels of all modules that read an input to the variants.
func build(ck *model.Checkpoint, g engine.Gram, names []string, variants []model.Variant) error {
	errs := make([]error, len(strengths))
	var all sync.WaitGroup
	for i, s := range strengths {
		all.Go(func() {
			sum, keep := slices.Clone(g.Sum), 1/(1+s.constant+s.perToken*float64(g.Cols)/float64(g.Tokens))
			for j := range sum {
				if j%(g.Cols+1) != 0 { // not on the diagonal
					sum[j] *= float32(keep)
				}
			}
			f, err := obs.New(sum, g.Cols, g.Tokens)
			if err != nil {
				errs[i] = err
				return
			}
			for _, module := range g.Modules {
				for k, name := range names {
					if variants[k*len(strengths)+i][module], errs[i] = replace(ck, module, name, f); errs[i] != nil {
						return
					}
				}
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// replace builds a level of a module.
func replace(ck *model.Checkpoint, module, name string, f *level.Factor) (r model.Replacement, err error) {
	l, err := level.Parse(name)
	if err != nil {
		return r, err
	}
	dense, err := model.Dense(ck, module)
	if err != nil {
		return r, err
	}
	w := model.Decode(dense)
	p, err := l.Build(w.Data, w.Rows, w.Cols, f)
	if err != nil {
		return r, err
	}
	return model.Replacement{Name: fmt.Sprintf("%s %p", name, f), Weights: p.(model.Weights)}, nil
}

// compare formats the KL divergence of an outcome and its difference from another one, with its
// standard error.
func compare(o, from engine.Outcome) string {
	kl, base, tokens, squares, n := 0.0, 0.0, 0, 0.0, float64(len(o.Windows))
	for i, w := range o.Windows {
		kl, base, tokens = kl+w.KL, base+from.Windows[i].KL, tokens+w.Tokens
	}
	for i, w := range o.Windows {
		d := w.KL - from.Windows[i].KL - (kl-base)/n
		squares += float64(d * d)
	}
	return fmt.Sprintf("KL %.4f  %+.1f ± %.1f %%", kl/float64(tokens), 100*(kl/base-1), 100*math.Sqrt(squares*n/(n-1))/base)
}
