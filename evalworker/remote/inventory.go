package remote

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Holder is a run or a training that keeps things in a store.
type Holder struct {
	ID       string    `json:"id"` // of a run; a training is named by its parcel
	Team     string    `json:"team,omitempty"`
	Training bool      `json:"training,omitempty"`
	Done     bool      `json:"done"`
	Changed  time.Time `json:"changed"`
	Bytes    int64     `json:"bytes"` // of all that it needs, some of which others may need too

	own   []string // prefixes of its own objects, the one that makes it known last
	needs []string // names of objects, and prefixes of banks
}

// Inventory is what a store holds.
type Inventory struct {
	Holders []Holder         `json:"jobs"`
	Bytes   map[string]int64 `json:"bytes"` // by the first part of the names: objects, banks, scores, …

	entries []store.Entry
}

// Inventory lists the store. Objects are listed before their holders are read, so none of them
// lacks a holder that has named it by then.
func (m *Config) Inventory(ctx context.Context) (v Inventory, err error) {
	if v.entries, err = m.Store.Entries(ctx, ""); err != nil {
		return v, err
	}
	v.Holders, v.Bytes = []Holder{}, map[string]int64{}
	sizes, trainings := map[string]int64{}, map[string][]store.Entry{}
	for _, e := range v.entries {
		if kind, rest, ok := strings.Cut(e.Name, "/"); ok {
			v.Bytes[kind] += e.Bytes
			if parcel, _, _ := strings.Cut(rest, "/"); strings.HasPrefix(e.Name, trainingPrefix(parcel)) {
				trainings[parcel] = append(trainings[parcel], e)
			}
		}
		sizes[groupOf(e.Name)] += e.Bytes
	}
	headers, err := m.Journals(ctx, "")
	for i := 0; i < len(headers) && err == nil; i++ {
		var h Holder
		h, err = m.runHolder(ctx, headers[i])
		v.Holders = append(v.Holders, h)
	}
	for parcel, entries := range trainings {
		if err == nil {
			var h Holder
			h, err = m.trainingHolder(ctx, parcel, entries)
			v.Holders = append(v.Holders, h)
		}
	}
	for i, h := range v.Holders {
		for _, group := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(h.own, h.needs)))) {
			v.Holders[i].Bytes += sizes[group]
		}
	}
	slices.SortStableFunc(v.Holders, func(a, b Holder) int { return a.Changed.Compare(b.Changed) })
	return v, err
}

// groupOf returns the name under which an object is kept or removed: the folder of its bank,
// journal or training, or its own.
func groupOf(name string) string {
	if parts := strings.SplitN(name, "/", 3); len(parts) == 3 {
		return parts[0] + "/" + parts[1] + "/"
	}
	return name
}

func bankPrefix(id string) string { return "banks/" + id + "/" }

func (m *Config) runHolder(ctx context.Context, header Header) (Holder, error) {
	j := journal{Header: header, last: header.Began}
	if err := j.read(ctx, m, -1); err != nil {
		return Holder{}, err
	}
	h := Holder{ID: j.ID, Team: j.Team, Changed: j.last, own: []string{journalsPrefix + j.Name + "/", headersPrefix + j.Name}}
	for _, in := range j.Inputs {
		for _, part := range in.Parts {
			for _, digest := range part.Files {
				h.needs = append(h.needs, store.Objects+digest)
			}
		}
	}
	for _, f := range j.files {
		h.needs = append(h.needs, store.Objects+f.Digest)
	}
	var prepared rundir.Prepared
	var result front.Front
	var refinings rundir.Refinings
	for name, into := range map[string]any{jobdir.Prepared: &prepared, jobdir.Front: &result, jobdir.Refinings: &refinings} {
		data, err := j.content(ctx, m, name)
		if err == nil {
			err = json.Unmarshal(data, into)
		}
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return h, err
		}
	}
	if prepared.Bank != nil {
		h.needs = append(h.needs, bankPrefix(prepared.BankID()))
	}
	for i, r := range refinings {
		if r.Verdict == nil || refinings.Best(r.Levels) == &refinings[i] {
			h.needs = append(h.needs, bankPrefix(r.Bank.ID()))
		}
	}
	h.Done = result.Version > 0 && (!result.Partial || result.Ended == payload.EndedQuick)
	return h, nil
}

// digests matches the digests in a parcel, and in the objects that say how far a training is.
var digests = regexp.MustCompile(`[0-9a-f]{64}`)

func (m *Config) trainingHolder(ctx context.Context, parcel string, entries []store.Entry) (Holder, error) {
	h := Holder{ID: parcel[:min(12, len(parcel))], Training: true, own: []string{trainingPrefix(parcel)}, needs: []string{store.Objects + parcel}}
	names := []string{store.Objects + parcel}
	for _, e := range entries {
		names, h.Done = append(names, e.Name), h.Done || e.Name == trainingPrefix(parcel)+trainingDone
		if e.Written.After(h.Changed) {
			h.Changed = e.Written
		}
	}
	for i, name := range names {
		data, err := m.Store.Get(ctx, name)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return h, err
		}
		for _, digest := range digests.FindAll(data, -1) {
			h.needs = append(h.needs, store.Objects+string(digest))
		}
		if p := (trainingParcel{}); i == 0 && json.Unmarshal(data, &p) == nil && p.Bank != nil {
			h.needs = append(h.needs, bankPrefix(p.Bank.ID()))
		}
	}
	return h, nil
}
