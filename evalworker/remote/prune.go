package remote

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/paretopress/paretopress/internal/store"
)

// Pruning says what [Inventory.Plan] removes.
type Pruning struct {
	Before  time.Time // finished jobs and unneeded objects that are older go
	Running []string  // ids of the jobs that run, which count as unfinished
	Drop    []string  // ids of jobs that go, finished or not
	Wanted  Wanted
}

// Wanted is what the jobs in a machine's own directories need of a store, which the store itself
// may not record.
type Wanted struct {
	Jobs  []string // IDs of runs whose directories do not have their results yet
	Banks []string // IDs of banks, or their beginnings
}

// Removal is what a pruning removes.
type Removal struct {
	Jobs    []string `json:"jobs"`
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	// Unknown are jobs that run without saying in the store what they need, such as trainings that
	// have just begun. While there are any, only the journals of finished jobs go.
	Unknown []string `json:"unknown,omitempty"`

	// Kept has the entries of [Pruning.Wanted] that would otherwise have been removed.
	Kept []string `json:"kept,omitempty"`

	rounds [2][]string // the jobs go first, so that none is left without its objects
}

// smallObject is the size in bytes up to which an object may be a parcel or a score that a step is
// waiting for, which no journal names. Such objects stay while any job is unfinished.
const smallObject = 1 << 20

// Plan returns what a pruning removes. It never includes what a job needs that stays.
func (v Inventory) Plan(p Pruning) Removal {
	r := Removal{Jobs: []string{}, Unknown: slices.Clone(p.Running)}
	gone, needed, unfinished := map[string]bool{}, map[string]bool{}, len(p.Running) > 0
	for _, h := range v.Holders {
		r.Unknown = slices.DeleteFunc(r.Unknown, func(id string) bool { return id == h.ID })
		running := slices.Contains(p.Running, h.ID) || h.Training && len(p.Running) > 0 // which may be a part of any
		stays := running || !slices.Contains(p.Drop, h.ID) && (!h.Done || !h.Changed.Before(p.Before))
		if !stays && slices.Contains(p.Wanted.Jobs, h.ID) && !slices.Contains(p.Drop, h.ID) {
			stays, r.Kept = true, append(r.Kept, h.ID)
		}
		if !stays {
			r.Jobs = append(r.Jobs, h.ID)
		}
		for _, group := range h.own {
			gone[group], needed[group] = !stays, stays
		}
		for _, group := range h.needs {
			needed[group] = needed[group] || stays
		}
		unfinished = unfinished || stays && !h.Done
	}
	for _, e := range v.entries { // a bank goes whole or not at all
		if !e.Written.Before(p.Before) {
			needed[groupOf(e.Name)] = true
		}
	}
	for _, e := range v.entries {
		for _, id := range p.Wanted.Banks {
			if group := groupOf(e.Name); !needed[group] && strings.HasPrefix(group, "banks/"+id) {
				needed[group], r.Kept = true, append(r.Kept, id)
			}
		}
	}
	for _, e := range v.entries {
		group, round := groupOf(e.Name), 1
		kind, _, _ := strings.Cut(e.Name, "/")
		switch {
		case gone[group]:
			if !strings.HasPrefix(e.Name, journalsPrefix) {
				round = 0
			}
		case needed[group] || len(r.Unknown) > 0:
			continue
		case kind == "banks" || kind+"/" == journalsPrefix || kind+"/" == store.Objects && e.Bytes > smallObject:
		case unfinished || kind+"/" != store.Objects && kind != "scores": // all else stays, whoever put it there
			continue
		}
		r.rounds[round], r.Objects, r.Bytes = append(r.rounds[round], e.Name), r.Objects+1, r.Bytes+e.Bytes
	}
	return r
}

// Remove carries a removal out. Workers then start anew, since they remember what they have sent.
func (m *Config) Remove(ctx context.Context, r Removal) error {
	for _, names := range r.rounds {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(collectors)
		for _, name := range names {
			g.Go(func() error { return m.Store.Remove(ctx, name) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	if len(r.rounds[1]) == 0 {
		return nil
	}
	return m.Store.Renew(ctx)
}
