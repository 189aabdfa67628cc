// Package device describes how fast a device computes each ggml quantization type, and predicts the
// speed of any combination of types. The time per token is a sum over the matrices that are read
// for the token.
//
// Package evalworker/evaluator/llama measures these speeds, and package search uses them to choose
// configurations.
package device

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/objective"
)

// Version is the version of a table's JSON.
const Version = 1

// Table holds the speed of a device, as `paretopress bench --types --json` prints it.
type Table struct {
	Version int    `json:"version"`
	Device  string `json:"device"`  // for people
	Runtime string `json:"runtime"` // that was timed, with its version
	Threads int    `json:"threads"`
	Shape   Shape  `json:"shape"`          // of the model that was timed
	Busy    bool   `json:"busy,omitempty"` // other work has disturbed the measurement

	// Block is what a block takes beside its products with weights, in nanoseconds a token.
	Block Rate `json:"block_ns"`
	// Types has the time of a product in picoseconds a weight and token, by ggml's name of the type.
	Types map[string]Rate `json:"types_ps"`
	// Cache has the time of attention by ggml's name of the type of keys and values, in picoseconds
	// for each number of the cache that a head of a generated token is multiplied with.
	Cache map[string]float64 `json:"cache_ps,omitempty"`
	// CardBytes is the memory of a graphics card that has its own. CPU is then the speed of the
	// processor, which computes what has no room on the card.
	CardBytes int64  `json:"card_bytes,omitempty"`
	CPU       *Table `json:"cpu,omitempty"`
	// BesideCard is set in the table of such a processor if its weights were not repacked, as
	// llama.cpp leaves them beside a card. The first releases timed it with repacked ones.
	BesideCard bool `json:"beside_card,omitempty"`
}

// Shape is the shape of a transformer with gated MLPs and a KV head for every four heads.
type Shape struct {
	Hidden int `json:"hidden"`
	FFN    int `json:"ffn"`
	Blocks int `json:"blocks"`
}

// Weights returns the number of weights in the blocks.
func (s Shape) Weights() float64 {
	return float64(s.Blocks) * float64(s.Hidden) * (float64(2.5*float64(s.Hidden)) + float64(3*float64(s.FFN)))
}

// Rate is a number for a token that is generated, and for a token of a prompt.
type Rate struct {
	Decode  float64 `json:"decode"`
	Prefill float64 `json:"prefill"`
}

// String names the device with its threads.
func (t Table) String() string {
	switch t.Threads {
	case 0:
		return t.Device
	case 1:
		return t.Device + " with 1 thread"
	}
	return fmt.Sprintf("%s with %d threads", t.Device, t.Threads)
}

// Dense is the type whose time stands for all types that a table lacks.
const Dense = "f16"

// Time returns the time of a matrix in a type, of which a token reads so many weights.
func (t Table) Time(kind string, reads Rate) objective.Times {
	r, ok := t.Types[kind]
	if !ok {
		r = t.Types[Dense]
	}
	return objective.Times{Decode: int64(math.Round(r.Decode * reads.Decode / 1e3)), Prefill: int64(math.Round(r.Prefill * reads.Prefill / 1e3))}
}

// Fixed returns the time of a model with so many blocks beside its products with weights.
func (t Table) Fixed(blocks int) objective.Times {
	n := float64(blocks)
	return objective.Times{Decode: int64(math.Round(t.Block.Decode * n)), Prefill: int64(math.Round(t.Block.Prefill * n))}
}

// Attention returns the nanoseconds of a generated token that is multiplied with so many numbers of
// a cache, half of them keys. A type that the table lacks counts as [Dense]; without that it is
// free.
func (t Table) Attention(keys, values string, numbers float64) int64 {
	each := cmp.Or(t.Cache[keys], t.Cache[Dense]) + cmp.Or(t.Cache[values], t.Cache[Dense])
	return int64(math.Round(each * numbers / 2e3))
}

// Read reads a table in JSON from a file. One that was written by hand may leave out its version,
// and the times of prompts, which then are those of generated tokens.
func Read(name string) (t Table, err error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return t, err
	}
	if data, err = plaintext.Decode(data); err == nil { // PowerShell writes UTF-16
		d := json.NewDecoder(bytes.NewReader(data))
		d.DisallowUnknownFields() // a misspelt time would count as none
		err = d.Decode(&t)
	}
	if err != nil && t.Version <= Version || t.Types == nil {
		return t, fmt.Errorf("%s is not what paretopress bench --types --json prints: %v", name, cmp.Or(err, errors.New("it has no types_ps")))
	}
	if t.complete(); t.Version != Version {
		return t, fmt.Errorf("%s has format version %d, this program reads %d", name, t.Version, Version)
	}
	if err := t.check(); err != nil {
		return t, fmt.Errorf("%s: %w", name, err)
	}
	return t, nil
}

// complete sets what a table that was written by hand may leave out.
func (t *Table) complete() {
	t.Version = cmp.Or(t.Version, Version)
	for kind, r := range t.Types {
		t.Types[kind] = Rate{r.Decode, cmp.Or(r.Prefill, r.Decode)}
	}
	if t.CPU != nil {
		t.CPU.complete()
	}
}

// check returns an error for times that no device has.
func (t Table) check() error {
	if _, ok := t.Types[Dense]; !ok {
		return errors.New("it has no timing for type " + Dense)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Types)) {
		if r := t.Types[name]; !(min(r.Decode, r.Prefill) > 0 && max(r.Decode, r.Prefill) < 1e6) || strings.ContainsAny(name, ",=") {
			return fmt.Errorf("type %q takes %v and %v picoseconds per weight", name, r.Decode, r.Prefill)
		}
	}
	if r := t.Block; !(min(r.Decode, r.Prefill) >= 0 && max(r.Decode, r.Prefill) < 1e10) {
		return fmt.Errorf("a layer takes %v and %v nanoseconds", r.Decode, r.Prefill)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Cache)) {
		if ps := t.Cache[name]; !(ps > 0 && ps < 1e6) || strings.ContainsAny(name, ",=") {
			return fmt.Errorf("a KV cache of type %q takes %v picoseconds per value", name, ps)
		}
	}
	switch {
	case t.CPU == nil && t.CardBytes == 0:
		return nil
	case t.CPU == nil || t.CardBytes <= 0 || t.CPU.CPU != nil:
		return errors.New("a GPU needs both card_bytes (its memory) and cpu (the timings of the CPU)")
	}
	return t.CPU.check()
}
