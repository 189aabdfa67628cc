package bank

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/packed"
)

// Bank is an open bank. Its methods are safe for concurrent use, and several processes may have the
// same bank open.
type Bank struct {
	dir    string
	header Header
	remote *exchange // nil: none

	mu      sync.Mutex
	units   map[string]*unit
	imports map[string]*Bank // those of the header that are open
}

// unit holds the mapped shards of a unit.
type unit struct {
	mu    sync.Mutex
	shard *shard   // the newest version opened; nil: none
	old   []*shard // earlier versions, whose weights may be in use
}

// Create opens the bank in dir, or creates an empty one with header h. It returns an error that
// wraps [ErrOtherModel] or [ErrOtherBuild] if the existing bank has another header.
func Create(dir string, h Header) (*Bank, error) {
	if err := os.MkdirAll(filepath.Join(dir, unitsDir), 0o755); err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, manifestName)); errors.Is(err, fs.ErrNotExist) {
		unlock, err := lock(dir)
		if err != nil {
			return nil, err
		}
		err = h.publish(dir)
		unlock()
		if err != nil {
			return nil, err
		}
	}
	b, err := Open(dir)
	if err != nil {
		return nil, err
	}
	if err := b.header.match(dir, h); err != nil {
		return nil, err
	}
	return b, nil
}

// Open opens the bank in dir. It returns an error that wraps [ErrNotFound] if there is none.
func Open(dir string) (*Bank, error) {
	h, err := readManifest(dir)
	if err != nil {
		return nil, err
	}
	sweep(dir)
	return &Bank{dir: dir, header: h, units: map[string]*unit{}, imports: map[string]*Bank{}}, nil
}

// Exists reports whether dir has the manifest of a bank, which may be damaged.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, manifestName))
	return err == nil
}

const (
	unitsDir = "units"
	lockName = ".lock"
	shardExt = ".safetensors"
)

// sweep removes temporary files left by a crash. Writers hold the lock, so after taking it all
// temporary files are leftovers. If the lock is taken or dir is read-only, sweep does nothing; the
// next one to open the bank will do it.
func sweep(dir string) {
	unlock, err := durable.TryLock(filepath.Join(dir, lockName))
	if err != nil {
		return
	}
	defer unlock()
	durable.Sweep(dir, 0)
	durable.Sweep(filepath.Join(dir, unitsDir), 0)
	_ = durable.Sweep(filepath.Join(dir, statesDir), time.Hour) // Their writers do not take the lock.
}

// Header returns the header that the bank was created with.
func (b *Bank) Header() Header { return b.header }

// Dir returns the folder of the bank.
func (b *Bank) Dir() string { return b.dir }

// Match returns an error that wraps [ErrOtherModel] unless the bank belongs to the model with this
// digest.
func (b *Bank) Match(model string) error {
	want := b.header
	want.Model = model
	return b.header.match(b.dir, want)
}

// Has reports whether [Bank.Weights] can return a level of a unit. A damaged level counts as
// absent.
func (b *Bank) Has(unit, level string) bool {
	_, err := b.local(unit, level)
	return err == nil || b.remote.offers(levelObject(unit, level))
}

// Weights returns a level of a unit. It is valid until [Bank.Close]. The first use in a process
// checks the digest. Errors wrap [ErrNotFound], [ErrCorrupt], [ErrOtherModel] or [ErrOtherBuild].
func (b *Bank) Weights(unit, level string) (packed.Matrix, error) {
	w, err := b.local(unit, level)
	if (errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt)) && b.remote.offers(levelObject(unit, level)) {
		if err := b.fetch(unit, level); err != nil {
			return nil, err
		}
		return b.local(unit, level)
	}
	return w, err
}

// own returns a level from the files of the bank.
func (b *Bank) own(unit, level string) (packed.Matrix, error) {
	u, err := b.unit(unit)
	if err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.shard != nil {
		if l := u.shard.level(level); l != nil {
			if w, err := u.shard.weights(l); err == nil {
				return w, nil
			}
		}
	}
	// Another process, or this one, may have added the level since the shard was opened.
	if err := b.refresh(u, unit); err != nil {
		return nil, err
	}
	if u.shard != nil {
		if l := u.shard.level(level); l != nil {
			return u.shard.weights(l)
		}
	}
	return nil, fmt.Errorf("%w: %s has no level %s of %s", ErrNotFound, b.dir, level, unit)
}

// Alias returns the level of a unit that declared number as an alias.
func (b *Bank) Alias(unit string, number int) (level string, ok bool) {
	u, err := b.unit(unit)
	if err != nil {
		return "", false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := b.refresh(u, unit); err != nil || u.shard == nil {
		return "", false
	}
	return u.shard.alias(number)
}

// unit returns the open state of a unit.
func (b *Bank) unit(name string) (*unit, error) {
	if err := checkName("unit", name, unitSigns); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.units == nil {
		return nil, fmt.Errorf("bank: %s is closed", b.dir)
	}
	u := b.units[name]
	if u == nil {
		u = &unit{}
		b.units[name] = u
	}
	return u, nil
}

func (b *Bank) path(unit string) string { return filepath.Join(b.dir, unitsDir, unit+shardExt) }

// refresh opens the current shard of a unit unless it is already open. u.shard stays nil if there
// is none.
func (b *Bank) refresh(u *unit, name string) error {
	info, err := os.Stat(b.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	if u.shard != nil && os.SameFile(info, u.shard.info) && info.ModTime().Equal(u.shard.info.ModTime()) && info.Size() == u.shard.length {
		return nil
	}
	s, err := b.openShard(name)
	if err != nil {
		return err
	}
	if u.shard != nil {
		u.old = append(u.old, u.shard)
	}
	u.shard = s
	return nil
}

// Close unmaps all weights.
func (b *Bank) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var errs []error
	for _, u := range b.units {
		u.mu.Lock()
		for _, s := range append(u.old, u.shard) {
			if s != nil {
				errs = append(errs, s.unmap())
			}
		}
		u.old, u.shard = nil, nil
		u.mu.Unlock()
	}
	for _, from := range b.imports {
		errs = append(errs, from.Close())
	}
	b.units, b.imports = nil, nil
	return errors.Join(errs...)
}

// Characters that names may contain besides letters and digits.
const (
	unitSigns  = "._-"
	levelSigns = "._-+:"
)

// checkName returns an error unless name is valid as the name of a file or a tensor.
func checkName(what, name, signs string) error {
	if name == "" || len(name) > 200 || name[0] == '.' {
		return fmt.Errorf("bank: %q is not a valid name of a %s", name, what)
	}
	for _, r := range name {
		letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		if !letter && !strings.ContainsRune(signs, r) {
			return fmt.Errorf("bank: %q is not a valid name of a %s: it has %q", name, what, r)
		}
	}
	return nil
}
