package launch

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows"
)

// NoServer is the value of --address that stands for the server of the data folder.
const NoServer = "none"

// Place is where a job runs. It has no credentials: those come from the environment or the profile.
type Place struct {
	Address   string `json:"address,omitempty"` // of the Temporal server
	Namespace string `json:"namespace,omitempty"`
	Profile   string `json:"profile,omitempty"`
	Store     string `json:"store,omitempty"` // id of the store
}

// PlaceOf returns where the job in a folder runs.
func PlaceOf(folder string) (p Place, err error) {
	err = durable.ReadJSON(filepath.Join(folder, jobdir.Place), &p)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return p, err
}

// UseJobServer lets the launcher use the server that the job in a folder runs on, unless the user
// names another.
func (ln *Launcher) UseJobServer(folder string) error {
	if folder == "" || ln.Here || ln.named() {
		return nil
	}
	p, err := PlaceOf(folder)
	if err == nil && p.Address != "" {
		ln.moveTo(p)
	}
	return err
}

// moveTo lets the launcher use the server of a job.
func (ln *Launcher) moveTo(p Place) {
	ln.Address, ln.Namespace, ln.Profile, ln.recalled = p.Address, cmp.Or(ln.Namespace, p.Namespace), p.Profile, true
}

// recordPlace notes where a job runs. A job that was begun with another store is halted there,
// since its workflow would go on with that.
func (ln *Launcher) recordPlace(ctx context.Context, b *Backend, at catalog.Location) error {
	var now Place
	if ln.Elsewhere() {
		now = Place{Address: b.Address, Namespace: ln.Namespace, Profile: ln.Profile}
	}
	if ln.Remote != nil {
		now.Store = ln.Remote.Store.ID()
	}
	was, err := PlaceOf(at.Folder)
	if err != nil || was == now {
		return err
	}
	if at.Exists && was.Store != now.Store {
		if err := workflows.Halt(ctx, b.Client, at.ID, "it goes on with another store"); err != nil {
			return err
		}
	}
	path := filepath.Join(at.Folder, jobdir.Place)
	if now == (Place{}) {
		return durable.Remove(path)
	}
	return durable.Write(path, durable.EncodeJSON(now))
}

// glanceTime is how long a list of jobs waits for a server that other machines share.
const glanceTime = 3 * time.Second

// AddRemoteStatus completes the row of a job on another server with what that says, if it answers
// at once. others has the servers that were asked before, nil for those that did not answer.
func (ln *Launcher) AddRemoteStatus(ctx context.Context, row *catalog.Row, at Place, others map[Place]*Backend) {
	where := "on the server at " + at.Address
	if ln.Here || ln.named() { // the user asks another one
		row.State = where
		return
	}
	other, asked := others[at]
	if !asked {
		there := *ln
		there.moveTo(at)
		bounded, cancel := context.WithTimeout(ctx, glanceTime)
		defer cancel()
		other, _ = there.Connect(bounded) // nil with an error
		others[at] = other
	}
	switch {
	case other == nil:
		row.State = where + ", which does not answer"
	case other.LiveRow(ctx, row) != nil || row.Open():
		row.State = where
	}
}
