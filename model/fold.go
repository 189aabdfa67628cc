package model

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
)

// Fold rewrites a model into an equal one whose matrices read more even inputs: some output
// channels of a norm are divided by a power of two, and the columns that read them are multiplied
// by it. Powers of two change no bit of a product, and no weight's mantissa.
//
// The keys are names of norms, as in [Config.Foldable], and the values map channels to exponents
// from 1 to [MostFolded].
//
// G. Xiao et al., SmoothQuant, arXiv 2211.10438.
type Fold map[string]map[int]int

// MostFolded is the largest exponent of a [Fold].
const MostFolded = 5

// String returns the fold as [ParseFold] reads it, the same for equal folds: "blk.0.attn_norm 7:2
// 99:1;…". It is empty for none.
func (f Fold) String() string {
	var norms []string
	for _, norm := range slices.Sorted(maps.Keys(f)) {
		text := norm
		for _, channel := range slices.Sorted(maps.Keys(f[norm])) {
			text += fmt.Sprintf(" %d:%d", channel, f[norm][channel])
		}
		norms = append(norms, text)
	}
	return strings.Join(norms, ";")
}

// ParseFold is the inverse of [Fold.String].
func ParseFold(text string) (Fold, error) {
	f := Fold{}
	for norm := range strings.SplitSeq(text, ";") {
		words := strings.Fields(norm)
		if len(words) == 0 {
			continue
		}
		f[words[0]] = map[int]int{}
		for _, word := range words[1:] {
			left, right, _ := strings.Cut(word, ":")
			channel, err := strconv.Atoi(left)
			exponent, _ := strconv.Atoi(right) // 0 is refused too
			if err != nil || channel < 0 || exponent < 1 || exponent > MostFolded {
				return nil, fmt.Errorf("model: %q in the scales of %s is not a channel with an exponent", word, words[0])
			}
			f[words[0]][channel] = exponent
		}
	}
	return f, nil
}

// Digest returns the SHA-256 that names the rewritten form of the model with a digest. Without any
// scales it is that digest.
func (f Fold) Digest(source string) string {
	if len(f) == 0 {
		return source
	}
	sum := sha256.Sum256([]byte("fold " + source + " " + f.String()))
	return hex.EncodeToString(sum[:])
}

// Foldable returns the norms that can take scales, each with the names of all tensors that read its
// output. The last norm is among them only before a head with weights of its own: those of a tied
// head are the embeddings too, and in the GGUF layout an MTP head may read the same matrix.
func (c Config) Foldable() map[string][]string {
	all := map[string][]string{}
	if !c.TieEmbeddings && !c.GGUFLayout() {
		all[c.LastNorm()] = []string{c.HeadUnit()}
	}
	for _, br := range c.Branches() {
		if br.Norm == "" {
			continue
		}
		for _, m := range br.Modules {
			if !m.Last() {
				all[br.Norm] = append(all[br.Norm], m.Name)
			}
		}
		if br.Kind == KindExperts && br.Beside == "" { // otherwise the router has a norm of its own
			for _, t := range br.Tensors {
				all[br.Norm] = append(all[br.Norm], t.Name)
			}
		}
	}
	return all
}

// WithFold returns a view of the model with the scales folded in. Its Digest stays the source's. It
// must not be used after the checkpoint is closed, and need not be closed.
func (c *Checkpoint) WithFold(f Fold) (*Checkpoint, error) {
	if len(f) == 0 {
		return c, nil
	}
	view, foldable := c.view(), c.config.Foldable()
	view.tensors = maps.Clone(c.tensors)
	for norm, exponents := range f {
		if foldable[norm] == nil {
			return nil, fmt.Errorf("model: %s: no scales can be folded into %s", c.ref, norm)
		}
		signs := map[string]int{norm: -1}
		if c.config.LayerNorm {
			signs[norm+".bias"] = -1
		}
		for _, reader := range foldable[norm] {
			signs[reader] = 1
		}
		for name, sign := range signs {
			t, err := c.Tensor(name)
			if err != nil {
				return nil, err
			}
			if view.tensors[t.Name], err = t.scaled(exponents, sign); err != nil {
				return nil, fmt.Errorf("model: %s: %w", c.ref, err)
			}
		}
	}
	return view, nil
}

// Folded reports whether a [Fold] has changed the tensor. Only DecodeRows gives its numbers then.
func (t Tensor) Folded() bool {
	_, ok := t.compressed.(*scaled)
	return ok
}

// Plain reports whether the tensor is stored as floating-point numbers of 16 or 32 bits.
func (t Tensor) Plain() bool {
	return slices.ContainsFunc([]packed.GGMLType{packed.F32, packed.F16, packed.BF16}, func(kind packed.GGMLType) bool { return strings.EqualFold(t.Type, kind.String()) })
}

// scaled is a tensor with factors for some of its columns.
type scaled struct {
	of      Tensor
	columns []int
	factors []float32
}

// scaled returns the tensor with some columns multiplied by 2 to the power of sign·exponent.
func (t Tensor) scaled(exponents map[int]int, sign int) (Tensor, error) {
	s := &scaled{of: t}
	for column, exponent := range exponents {
		if column >= t.Cols() {
			return t, fmt.Errorf("tensor %s has no column %d to scale", t.Name, column)
		}
		factor := float32(int(1) << exponent)
		if sign < 0 {
			factor = 1 / factor
		}
		s.columns, s.factors = append(s.columns, column), append(s.factors, factor)
	}
	return Tensor{Name: t.Name, Shape: t.Shape, Type: t.Type, kind: notDecoded, compressed: s}, nil
}

func (s *scaled) bytes() int64 { return s.of.Bytes() }

func (s *scaled) check(string) error { return s.of.Check() }

func (s *scaled) decodeRows(first, n int, dst []float32) {
	s.of.DecodeRows(first, n, dst)
	for row := range slices.Chunk(dst, s.of.Cols()) {
		for i, column := range s.columns {
			row[column] *= s.factors[i]
		}
	}
}
