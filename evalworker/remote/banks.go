package remote

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/level"
)

// prefixed are the objects of a store whose names begin alike, such as those that banks with
// one header exchange. Calls end when the workbench is closed.
type prefixed struct {
	ctx    context.Context
	store  *store.Store
	prefix string
}

func (s prefixed) List(prefix string) ([]string, error) {
	return s.store.List(s.ctx, s.prefix+prefix)
}

func (s prefixed) Get(name string) ([]byte, error) {
	data, err := s.store.Get(s.ctx, s.prefix+name)
	if errors.Is(err, store.ErrNotFound) {
		err = fmt.Errorf("%w: %w", bank.ErrNotFound, err)
	}
	return data, err
}

func (s prefixed) Put(name string, data []byte) error {
	return s.store.Put(s.ctx, s.prefix+name, data)
}

func (s prefixed) Remove(name string) error { return s.store.Remove(s.ctx, s.prefix+name) }

// Exchange lets a bank exchange what it has through the store, if there is one.
func (l *Link) Exchange(b *bank.Bank) {
	if l.config != nil {
		copied := strings.HasPrefix(b.Dir(), l.config.Cache+string(filepath.Separator))
		b.Exchange(prefixed{l.open, l.config.Store, bankPrefix(b.Header().ID())}, copied)
	}
}

// offer gives the store the levels of the run's bank that the steps on other machines need and that
// were there before the run had a store, or before somebody emptied it: those for the candidates of
// an ask or, if it has no name, all that the search begins with.
func (l *Link) offer(r *rundir.Run, ask string) error {
	b, err := l.host.Bank(r)
	if err != nil || b == nil {
		return err
	}
	if ask == "" && r.Prepared.OnDemand() {
		samples, err := price.NewSampler(l.host, r)
		if err != nil {
			return err
		}
		return samples.Offer()
	}
	need, err := r.Needed(ask, [2]int{})
	if err != nil {
		return err
	}
	refinings, err := r.ReadRefinings()
	if err != nil {
		return err
	}
	for _, header := range refinings.Banks() {
		refined, err := l.host.OpenBank(r.RefinedDir(header), header)
		if err == nil && ask == jobdir.Final {
			err = offerNeeded(refined, need)
		}
		if err != nil {
			return err
		}
	}
	return offerNeeded(b, need)
}

// offerNeeded gives the store those of some levels that a bank has, by module.
func offerNeeded(b *bank.Bank, need map[string][]level.Level) error {
	for unit, levels := range need {
		for _, l := range levels {
			if err := b.Offer(unit, l.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

// RefreshBanks lets all open banks notice what other machines have made.
func (l *Link) RefreshBanks() {
	if l.Connected() {
		_ = l.host.EachBank(func(b *bank.Bank) error { b.Look(); return nil }) // which cannot fail
	}
}

// FlushBanks sends the store what the open banks have not sent yet.
func (l *Link) FlushBanks() error {
	if !l.Connected() {
		return nil
	}
	return l.host.EachBank((*bank.Bank).Flush)
}
