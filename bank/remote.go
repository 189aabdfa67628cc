package bank

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/packed"
)

// Remote is where the banks of several machines with the same header exchange what they have. Its
// objects are written once; names have slashes. Get wraps [ErrNotFound] for an object that is not
// there.
type Remote interface {
	List(prefix string) (names []string, err error) // without the prefix
	Get(name string) ([]byte, error)
	Put(name string, data []byte) error
	Remove(name string) error
}

// Objects of a [Remote]:
//
//	levels/<unit>/<level>   a shard with that level alone
//	inputs/<block>          the file of that name
//	states/<block>-<window> hidden states on their way between workers; see [States]
//	costs/<text>/<digest>   costs that one worker has measured, by unit and level
//
// All carry digests or, as costs, are named by theirs. What is damaged counts as absent and is
// removed.

// exchange is the state of a bank that has a [Remote].
type exchange struct {
	Remote
	whole   bool        // the remote is to have all levels of the bank
	behind  atomic.Bool // it may lack some of them
	mu      sync.Mutex
	listed  bool
	has     map[string]bool                             // levels and inputs, by name
	read    map[string]bool                             // objects with costs that the bank has
	given   map[string]bool                             // costs that are in such an object, by text, unit and level
	asked   map[string]bool                             // texts whose costs were listed since the last Look
	pending map[string]map[string]map[string]storedCost // costs to be sent, by text, unit and level
}

// Exchange lets a bank take what it lacks from r and give r what it gets. With whole, [Bank.Flush]
// also gives r what the bank had before. It must be called before other goroutines use the bank.
func (b *Bank) Exchange(r Remote, whole bool) {
	b.remote = &exchange{Remote: r, whole: whole, has: map[string]bool{}, read: map[string]bool{}, given: map[string]bool{}, asked: map[string]bool{}, pending: map[string]map[string]map[string]storedCost{}}
	b.remote.behind.Store(whole)
}

// Look lets the bank notice what others have given to its [Remote] since it last looked.
func (b *Bank) Look() {
	if x := b.remote; x != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.listed = false
		clear(x.asked)
	}
}

func levelObject(unit, level string) string { return "levels/" + unit + "/" + level }

func inputsObject(block int) string { return fmt.Sprintf("inputs/%06d", block) }

// offers reports whether the remote has a level or inputs.
func (x *exchange) offers(name string) bool {
	if x == nil {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.listed {
		clear(x.has)
		for _, kind := range []string{"levels/", "inputs/"} {
			names, err := x.List(kind)
			if err != nil {
				return false // what others have is built here, if need be
			}
			for _, n := range names {
				x.has[kind+n] = true
			}
		}
		x.listed = true
	}
	return x.has[name]
}

// give writes an object, unless the remote has it.
func (x *exchange) give(name string, data func() ([]byte, error)) error {
	if x == nil || x.offers(name) {
		return nil
	}
	content, err := data()
	if err == nil {
		err = x.Put(name, content)
	}
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.has[name] = true
	return nil
}

// take returns an object, after use has found it sound.
func (x *exchange) take(name string, use func([]byte) error) error {
	data, err := x.Get(name)
	if err == nil {
		if err = use(data); errors.Is(err, ErrCorrupt) {
			err = errors.Join(err, x.Remove(name))
		}
	}
	if err != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		delete(x.has, name)
	}
	return err
}

// fetch adds a level of a unit from the remote.
func (b *Bank) fetch(unit, level string) error {
	return b.remote.take(levelObject(unit, level), func(data []byte) error {
		s, err := parseShard("the shared copy of "+level+" of "+unit, data)
		if err != nil {
			return err
		}
		l := s.level(level)
		if l == nil || s.Unit != unit || s.Header.ID() != b.header.ID() {
			return corrupt(s.path, "it holds something else")
		}
		w, err := s.weights(l)
		if err != nil {
			return err
		}
		return b.put(unit, []Entry{{Level: level, Weights: w, Aliases: l.Aliases}})
	})
}

// Offer gives the [Remote] levels that the bank had before, as far as it has them.
func (b *Bank) Offer(unit string, levels ...string) error {
	if b.remote == nil {
		return nil
	}
	for _, l := range levels {
		if b.remote.offers(levelObject(unit, l)) {
			continue
		}
		w, err := b.local(unit, l)
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) { // it is built when somebody asks for it
			continue
		}
		if err != nil {
			return err
		}
		if err := b.share(unit, []Entry{{Level: l, Weights: w}}); err != nil {
			return err
		}
	}
	return nil
}

// OfferAll does so for all levels of the bank.
func (b *Bank) OfferAll() error {
	if b.remote == nil {
		return nil
	}
	units, err := b.List()
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	for _, u := range units {
		for _, l := range u.Levels {
			if err := b.Offer(u.Name, l.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// share gives levels of a unit to the remote.
func (b *Bank) share(unit string, levels []Entry) error {
	for _, e := range levels {
		err := b.remote.give(levelObject(unit, e.Level), func() ([]byte, error) {
			d := description{Version: version, Header: b.header, Unit: unit}
			have := map[string]packed.Matrix{}
			if _, err := d.add(e, have); err != nil {
				return nil, err
			}
			var data bytes.Buffer
			err := d.write(&data, have)
			return data.Bytes(), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fetchInputs copies the inputs of a block from the remote.
func (b *Bank) fetchInputs(block int) error {
	return b.remote.take(inputsObject(block), func(data []byte) error {
		if _, err := b.parseInputs("the shared copy of the inputs of a block", data); err != nil {
			return err
		}
		return durable.Write(b.inputsPath(block), data)
	})
}

// owe remembers costs to be sent by [Bank.Flush].
func (x *exchange) owe(text, unit string, costs map[string]storedCost) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.oweLocked(text, unit, costs)
}

func (x *exchange) oweLocked(text, unit string, costs map[string]storedCost) {
	if len(costs) == 0 {
		return
	}
	units := x.pending[text]
	if units == nil {
		units = map[string]map[string]storedCost{}
		x.pending[text] = units
	}
	if units[unit] == nil {
		units[unit] = map[string]storedCost{}
	}
	maps.Copy(units[unit], costs)
}

// Flush gives the [Remote] the costs that the bank got since the last call, and levels that could
// not be given when they came: nobody would build them again here.
func (b *Bank) Flush() error {
	x := b.remote
	if x == nil {
		return nil
	}
	if x.behind.Swap(false) {
		if err := b.OfferAll(); err != nil {
			x.behind.Store(true)
			return err
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for text, units := range x.pending {
		data := durable.EncodeJSON(units)
		name := path.Join("costs", text, durable.Digest(data))
		if err := x.Put(name, data); err != nil {
			return fmt.Errorf("bank: %w", err)
		}
		x.read[name] = true
		x.note(text, units)
		delete(x.pending, text)
	}
	return nil
}

// note remembers that the remote has costs.
func (x *exchange) note(text string, units map[string]map[string]storedCost) {
	for unit, costs := range units {
		for level := range costs {
			x.given[text+"/"+unit+"/"+level] = true
		}
	}
}

// oweOld owes the costs on a part of a text that the remote lacks although the bank has them: a
// worker may die between measuring and sending.
func (b *Bank) oweOld(text string) error {
	x := b.remote
	files, err := hidden.ReadDir(filepath.Join(b.dir, costsDir, text))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("bank: %w", err)
	}
	for _, f := range files {
		unit, ok := strings.CutSuffix(f.Name(), ".json")
		stored, err := readCosts(filepath.Join(b.dir, costsDir, text, f.Name()))
		if !ok || err != nil {
			continue // measured again
		}
		maps.DeleteFunc(stored, func(level string, _ storedCost) bool { return x.given[text+"/"+unit+"/"+level] })
		x.oweLocked(text, unit, stored)
	}
	return nil
}

// fetchCosts adds the costs on a part of a text that others have measured.
func (b *Bank) fetchCosts(text string) error {
	x := b.remote
	if x == nil {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.asked[text] {
		return nil
	}
	prefix := "costs/" + text + "/"
	names, err := x.List(prefix)
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	for _, digest := range names {
		if x.read[prefix+digest] {
			continue
		}
		data, err := x.Get(prefix + digest)
		if err != nil {
			return fmt.Errorf("bank: %w", err)
		}
		var units map[string]map[string]storedCost
		if durable.Digest(data) != digest || json.Unmarshal(data, &units) != nil {
			if err := x.Remove(prefix + digest); err != nil { // it is measured again
				return fmt.Errorf("bank: %w", err)
			}
			continue
		}
		for unit, costs := range units {
			if strings.Contains(unit, "/") {
				continue
			}
			if _, err := b.addCosts(text, unit, costs); err != nil {
				return err
			}
		}
		x.read[prefix+digest] = true
		x.note(text, units)
	}
	x.asked[text] = true
	return b.oweOld(text)
}
