package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model/gguf"
)

// param is a row in a family's table of parameters.
type param struct {
	json string // key in config.json; "" if it has none
	gguf string // key in GGUF files, without the architecture; "" if it has none

	// value points to an int, float64, bool, string or []int. If it is nil and only is too, the keys
	// have no effect.
	value    any
	def      any  // transformers' default; nil leaves the value as it is
	null     any  // what null in config.json means, if it does not mean the default
	ggufDef  any  // llama.cpp's default; nil if the key is required
	min, max int  // range of an int, unless max is 0
	optional bool // The key is not written while it has its default, or the zero value if it has none.

	// only is the one value that is supported, in place of value. A string may list synonyms, as in
	// "silu|swish". If llama.cpp lacks the other values too, other says what they mean.
	only  any
	other string
}

// direction says what a pass over a family's parameters does.
type direction int

const (
	fromJSON direction = iota
	toJSON
	fromGGUF
	toGGUF
)

// params is one pass over the parameters of a family, which copies them between a [Config] and
// either config.json or the metadata of a GGUF file.
type params struct {
	Config
	of  *family
	dir direction

	json    ordered.Object    // config.json, as it is read or written
	file    *gguf.File        // the GGUF file that is read
	meta    *gguf.Metadata    // the metadata that are written
	prefix  string            // of the architecture's GGUF keys
	tensors map[string]Tensor // of the model that is read; nil if only config.json is known

	known    map[string]bool // the keys that the family has asked for
	ignored  []string        // prefixes of further keys that have no effect
	warnings []string
	err      error
}

func (p *params) reading() bool { return p.dir == fromJSON || p.dir == fromGGUF }
func (p *params) inJSON() bool  { return p.dir == fromJSON || p.dir == toJSON }

// run makes the pass, and returns its first error.
func (p *params) run() (err error) {
	defer func() {
		if r := recover(); r != nil && r != p {
			panic(r)
		}
		err = p.err
	}()
	p.known = map[string]bool{}
	if p.reading() {
		p.Config = p.of.defaults
		p.Arch = p.of.arch()
	}
	p.of.params(p)
	p.sorted()
	if p.reading() {
		p.fail(p.check())
		p.checkUnknownKeys()
	}
	return nil
}

// fail records an error unless it is nil. Reading then ends at once, by a panic that run recovers,
// so a description may rely on every value that it has read.
func (p *params) fail(err error) {
	p.err = cmp.Or(p.err, err)
	if err != nil && p.reading() {
		panic(p)
	}
}

// malformedIf fails if the parameters contradict each other.
func (p *params) malformedIf(wrong bool, format string, args ...any) {
	if wrong {
		p.fail(fault.Malformed(format, args...))
	}
}

// unsupportedIf fails if the model needs something that the engine or the format lacks.
func (p *params) unsupportedIf(needed bool, format string, args ...any) {
	if needed {
		p.fail(fault.Unsupported(format, args...))
	}
}

// notInLlamaCpp fails if the model needs arithmetic that llama.cpp lacks for the family. The usual
// advice to try llama.cpp's converter would then give a file of another model.
func (p *params) notInLlamaCpp(needed bool, format string, args ...any) {
	if !needed {
		return
	}
	err := fault.Unsupported("%s, which architecture %s of llama.cpp does not implement", fmt.Sprintf(format, args...), p.of.gguf)
	if p.dir == fromJSON {
		err = advise(err, "GGUF cannot represent this model; correct config.json if it is wrong")
	}
	p.fail(err)
}

// rows reads or writes a table of parameters.
func (p *params) rows(table []param) {
	for _, r := range table {
		p.row(r)
	}
}

func (p *params) row(r param) {
	key, def := r.gguf, r.ggufDef
	if p.inJSON() {
		key, def = p.of.jsonKey(r.json), r.def
	}
	switch {
	case key == "":
	case r.only != nil:
		p.constant(key, def, r)
	case r.value == nil:
		p.known[key] = true
	case p.reading():
		p.readRow(key, def, r)
	default:
		value := reflect.ValueOf(r.value).Elem()
		usual := def == nil && value.IsZero() || reflect.DeepEqual(value.Interface(), def)
		switch {
		case p.inJSON() && r.null != nil && value.IsZero():
			p.set(key, nil)
		case !r.optional || !usual || p.has(key):
			p.set(key, value.Interface())
		}
	}
}

// jsonKey returns the family's name for a key of config.json.
func (f *family) jsonKey(key string) string {
	if alias, ok := f.aliases[key]; ok {
		return alias
	}
	return key
}

func (p *params) readRow(key string, def any, r param) {
	if r.null != nil && string(p.json.Get(key)) == "null" {
		def = r.null
	}
	switch {
	case p.get(key, r.value):
	case def != nil:
		reflect.ValueOf(r.value).Elem().Set(reflect.ValueOf(def))
	default:
		p.malformedIf(p.dir == fromGGUF && !r.optional, "metadata key %s is missing", p.name(key))
	}
	switch x := r.value.(type) {
	case *int:
		p.malformedIf(r.max != 0 && (*x < r.min || *x > r.max), "%s is %d, want %d to %d", p.name(key), *x, r.min, r.max)
	case *float64:
		*x = p.rounded(*x)
	}
}

// rounded returns a number in the precision that the model computes with. A checkpoint in the GGUF
// layout gives the same bits as its GGUF file, which stores float32.
func (p *params) rounded(x float64) float64 {
	if p.of.units == tensorNames {
		return float64(float32(x))
	}
	return x
}

// constant writes the only value of a parameter, or refuses a model that has another.
func (p *params) constant(key string, def any, r param) {
	allowed := strings.Split(fmt.Sprint(r.only), "|")
	if _, ok := r.only.(string); ok {
		r.only = allowed[0]
	}
	if !p.reading() {
		if !r.optional {
			p.set(key, r.only)
		}
		return
	}
	got := def
	if value := reflect.New(reflect.TypeOf(r.only)); p.get(key, value.Interface()) {
		got = value.Elem().Interface()
	}
	wrong := got != nil && !slices.Contains(allowed, fmt.Sprint(got))
	p.notInLlamaCpp(wrong && r.other != "", "%s (%s is %v)", r.other, p.name(key), got)
	p.unsupportedIf(wrong, "%s %#v (want %s)", p.name(key), got, allowed[0])
}

// name returns a key as the file spells it.
func (p *params) name(key string) string {
	if strings.HasPrefix(key, ownKeys) {
		return key
	}
	return p.prefix + key
}

// has reports whether the file has a key, with a value other than null.
func (p *params) has(key string) bool {
	switch p.dir {
	case fromGGUF:
		return p.file.Has(p.name(key))
	case toGGUF:
		return slices.ContainsFunc(*p.meta, func(e gguf.Entry) bool { return e.Key == p.name(key) })
	}
	raw := p.json.Get(key)
	return raw != nil && string(raw) != "null"
}

// get reads a key into what value points to, and reports whether the file has the key.
func (p *params) get(key string, value any) bool {
	p.known[key] = true
	if !p.has(key) {
		return false
	}
	if p.inJSON() {
		err := json.Unmarshal(p.json.Get(key), value)
		p.malformedIf(err != nil, "%s: %v", key, err)
		return true
	}
	var err error
	switch name := p.name(key); x := value.(type) {
	case *int:
		*x, err = p.file.Int(name, 0)
	case *float64:
		*x, err = p.file.Float(name, 0)
	case *string:
		*x, err = p.file.String(name, "")
	case *[]int:
		*x, err = p.file.Ints(name)
	case *bool:
		*x = p.file.Bool(name, false)
	}
	p.fail(err)
	return true
}

// set writes a key. A GGUF file stores an int as uint32, and a float64 as float32.
func (p *params) set(key string, value any) {
	if p.inJSON() {
		if x, ok := value.(float64); ok && p.of.units == tensorNames {
			value = pythonFloat(x)
		}
		p.json.Set(key, value)
		return
	}
	switch x := value.(type) {
	case int:
		value = uint32(x)
	case float64:
		value = float32(x)
	}
	p.meta.Set(p.name(key), value)
}

// pythonFloat returns the shortest JSON number that gives the same float32 and that Python reads as
// a float: transformers refuses 30 where it expects 30.0.
func pythonFloat(x float64) any {
	if x == math.Trunc(x) {
		return json.Number(fmt.Sprintf("%.1f", x))
	}
	return float32(x)
}

// ignore accepts the keys that begin with any of the prefixes, and leaves them out of config.json.
func (p *params) ignore(prefixes ...string) {
	p.ignored = append(p.ignored, prefixes...)
	p.json = slices.DeleteFunc(p.json, func(m ordered.Member) bool { return beginsWithAny(m.Key, prefixes) })
}

func beginsWithAny(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// hasTensor reports whether the model that is read has a tensor whose name ends as given.
func (p *params) hasTensor(suffix string) bool {
	for name := range p.tensors {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	return false
}
