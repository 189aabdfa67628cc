package host

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
)

// Bank returns the bank of a run, nil if it needs none. It stays open until Close.
func (h *Host) Bank(r *rundir.Run) (*bank.Bank, error) {
	if r.Prepared.Bank == nil {
		return nil, nil
	}
	return h.OpenBank(r.BankDir(), *r.Prepared.Bank)
}

// OpenBank opens or creates the bank in a folder. It stays open until Close.
func (h *Host) OpenBank(dir string, header bank.Header) (*bank.Bank, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b := h.banks[dir]; b != nil {
		return b, nil
	}
	b, err := bank.Create(dir, header)
	if err != nil {
		return nil, err
	}
	h.Exchange(b)
	h.banks[dir] = b
	return b, nil
}

// FindBank opens a bank that there is. It stays open until Close.
func (h *Host) FindBank(dir string) (*bank.Bank, error) {
	found, err := bank.Open(dir)
	if err != nil {
		return nil, fault.Job("--bank: %w", err)
	}
	header := found.Header()
	if err := found.Close(); err != nil {
		return nil, err
	}
	return h.OpenBank(dir, header)
}

// HasOpen reports whether the workbench has a bank in dir open, whose weights may be in use.
func (h *Host) HasOpen(dir string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for open := range h.banks {
		if open == dir || strings.HasPrefix(open, dir+string(filepath.Separator)) {
			return true
		}
	}
	return false
}

// Exchange lets a bank send and fetch its content through the store, if there is one.
func (h *Host) Exchange(b *bank.Bank) {
	if h.Peers != nil {
		h.Peers.Exchange(b)
	}
}

// EachBank calls f for every open bank and joins the errors. f must not open banks.
func (h *Host) EachBank(f func(*bank.Bank) error) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.banks {
		err = errors.Join(err, f(b))
	}
	return err
}

// Forget unloads the models and closes the banks below a directory, so that their files can be
// removed. It does nothing while one of those models is in use.
func (h *Host) Forget(dir string) (err error) {
	prefix := dir + string(filepath.Separator)
	if !h.Pool.Unload(prefix) {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for open, b := range h.banks {
		if strings.HasPrefix(open, prefix) {
			err = errors.Join(err, b.Close())
			delete(h.banks, open)
		}
	}
	return err
}
