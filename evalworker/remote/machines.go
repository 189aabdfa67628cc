package remote

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Workers that share a store announce themselves in it, under machines/NAME, so that steps are
// divided among those that there are and users see them.
const (
	machinesPrefix = "machines/"
	AnnounceEvery  = 10 * time.Second
	// silentAfter is the age at which an announcement says nothing any more. Clocks of machines
	// differ, so its reader measures it from when it first saw the announcement.
	silentAfter = 3 * AnnounceEvery
	// forgottenAfter is the age at which the announcement of a worker that was killed is removed.
	forgottenAfter = time.Hour
)

// announcement is the content of a machine's object.
type announcement struct {
	payload.Machine
	Sign int64 `json:"sign"` // differs between two announcements
}

// machines are the workers that a workbench has read of.
type machines struct {
	mu    sync.Mutex
	asked time.Time
	seen  map[string]sighting
}

type sighting struct {
	announcement
	at    time.Time // by this machine's clock
	alive bool      // it has been renewed since somebody looked first, or is of the last seconds
}

// Seat returns a name to announce a worker under, until leave is called. A worker that is started
// again gets the name that it had, so it replaces an announcement that nobody withdrew.
func (l *Link) Seat() (name string, leave func()) {
	for n := 0; os.MkdirAll(l.config.Cache, 0o755) == nil; n++ {
		lock := filepath.Join(l.config.Cache, fmt.Sprint(".worker-", n))
		unlock, err := durable.TryLock(lock)
		if err == nil {
			return durable.Digest([]byte(machine.Name()), []byte(lock))[:16], unlock
		}
		if !errors.Is(err, durable.ErrLocked) {
			break
		}
	}
	return strings.ToLower(rand.Text()), func() {}
}

// Announce says what this process can do for runs with a store.
func (l *Link) Announce(name string) error {
	a := announcement{payload.Machine{Host: machine.Name(), Slots: l.host.Options.Slots, Threads: l.host.Options.Threads, Card: l.config.Card, Speed: float64(l.rate.Load())}, time.Now().UnixNano()}
	a.Evaluators = slices.Sorted(maps.Keys(l.host.Options.Evaluators))
	return l.config.Store.Replace(l.open, machinesPrefix+name, durable.EncodeJSON(a))
}

// Machines returns the workers that have lately announced themselves in the store, by host. A store
// that does not answer has none: they only decide how work is divided.
func (l *Link) Machines() (all []payload.Machine) {
	if l.config == nil {
		return nil
	}
	l.machines.mu.Lock()
	defer l.machines.mu.Unlock()
	now := time.Now()
	if now.Sub(l.machines.asked) > AnnounceEvery/2 {
		l.machines.asked = now
		l.readMachines(now)
	}
	for _, s := range l.machines.seen {
		if s.alive && now.Sub(s.at) < silentAfter {
			all = append(all, s.Machine)
		}
	}
	slices.SortFunc(all, func(a, b payload.Machine) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(b.Slots, a.Slots), cmp.Compare(b.Speed, a.Speed))
	})
	return all
}

func (l *Link) readMachines(now time.Time) {
	names, err := l.config.Store.List(l.open, machinesPrefix)
	if err != nil {
		return
	}
	seen := map[string]sighting{}
	for _, name := range names {
		data, err := l.config.Store.Get(l.open, machinesPrefix+name)
		var a announcement
		if err != nil || json.Unmarshal(data, &a) != nil {
			continue
		}
		old, known := l.machines.seen[name]
		seen[name] = sighting{a, now, known || now.Sub(time.Unix(0, a.Sign)).Abs() < silentAfter}
		if known && old.Sign == a.Sign {
			seen[name] = old
			if now.Sub(old.at) > forgottenAfter {
				_ = l.config.Store.Remove(l.open, machinesPrefix+name) // at worst, later
			}
		}
	}
	l.machines.seen = seen
}

// slower is the speed below which a worker takes less than a whole batch, as a fraction of the
// fastest one's: speeds vary a little from batch to batch.
const slower = 0.7

// BatchPart returns how many of n candidates this worker takes: as many as it scores while the
// fastest worker scores them all. The others then need not wait for it.
func (l *Link) BatchPart(n int) int {
	fastest, mine := 0.0, float64(l.rate.Load())
	for _, m := range l.Machines() {
		fastest = max(fastest, m.Speed)
	}
	if mine == 0 || mine > slower*fastest {
		return n
	}
	return max(1, int(float64(n)*mine/fastest))
}

// Withdraw removes this worker's announcement.
func (l *Link) Withdraw(name string) {
	_ = l.config.Store.Remove(l.open, machinesPrefix+name) // it expires soon in any case
}

// SetSpeed records the speed of the last evaluation, in tokens a second, for the next announcement.
func (l *Link) SetSpeed(tokens float64) { l.rate.Store(int64(tokens)) }
