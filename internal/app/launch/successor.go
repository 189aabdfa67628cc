package launch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/app/devserver/lease"
	"github.com/paretopress/paretopress/internal/durable"
)

// An embedded server ends with its command. One of the commands that use it and still have a job
// then starts a server in its place, and the others connect to the new one.

// moved reports whether the server that b is connected to has ended for good or is elsewhere now.
// One that is to stay comes back where it was, as does a cluster.
func (ln *Launcher) moved(b *Backend) bool {
	if b.other == (lease.Info{}) {
		return false
	}
	now, ok := lease.Lookup(ln.Catalog.Data)
	if b.other.Embedded {
		return !ok || now != b.other
	}
	return ok && now.Address != b.other.Address
}

// succeed returns the server that takes the place of the one that b is connected to: another
// command's server, or else this command's own, with workers. It listens on the same ports if they
// are free, so that workers and pages in a browser find it.
func (ln *Launcher) succeed(ctx context.Context, b *Backend, workers int) (*Backend, error) {
	o := devserver.Options{Port: portOf(b.other.Address), AnyPort: true}
	if u, err := url.Parse(b.other.UI); err == nil {
		o.UIPort = portOf(u.Host)
	}
	return ln.reach(ctx, o, workers, math.MaxInt64)
}

// portOf returns the port of an address, or 0 if it has none.
func portOf(address string) int {
	port, _ := strconv.Atoi(address[strings.LastIndex(address, ":")+1:])
	return port
}

// Rejoin returns the server that another command starts in place of the one that has ended. It
// waits for the given time.
func (ln *Launcher) Rejoin(ctx context.Context, patience time.Duration) (*Backend, error) {
	return ln.awaitServer(ctx, patience, func(err error) bool { return !errors.Is(err, ErrNoServer) })
}

// awaitServer connects again until settled is true of the error, which may be nil. It waits for the
// given time.
func (ln *Launcher) awaitServer(ctx context.Context, patience time.Duration, settled func(error) bool) (*Backend, error) {
	for began := time.Now(); ; {
		b, err := ln.Connect(ctx)
		if settled(err) || time.Since(began) > patience {
			return b, err
		}
		if !pause(ctx) {
			return nil, ctx.Err()
		}
	}
}

// replace makes b the connection next, without closing what this process runs.
func (b *Backend) replace(next *Backend) {
	b.Client.Close()
	*b = *next
}

// silence is the time since which a server has not answered, and when the user was told.
type silence struct{ since, told time.Time }

// Times after which the user is told that a server does not answer, and told again.
const (
	silentLong  = 15 * time.Second
	silentAgain = 5 * time.Minute
)

// trouble returns what keeps the server from its work, once in a while, or an empty string. Workers
// that are busy or away are no trouble of the server.
func (ln *Launcher) trouble(ctx context.Context, b *Backend, silence *silence) string {
	now := time.Now()
	if now.Sub(silence.told) < silentAgain {
		return ""
	}
	if err := b.unreadable.cause(); err != nil {
		silence.told = now
		return errCannotWork(err).Error()
	}
	if b.Embedded() || b.other.PID != 0 {
		if err := durable.CheckSpace(ln.Catalog.Data, leastRoom); err != nil {
			silence.told = now
			return fmt.Sprintf("the disk of %s is full: the job continues when there is room for the server's database", ln.Catalog.Data)
		}
	}
	if now.Sub(silence.since) < silentLong {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := b.Client.CheckHealth(ctx, nil); err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return ""
	}
	silence.told = now
	if pid := b.other.PID; pid != 0 {
		return fmt.Sprintf("the server at %s (process %d) does not answer; the job continues when it does", b.Address, pid)
	}
	return fmt.Sprintf("the server at %s does not answer; this command continues when it does", b.Address)
}
