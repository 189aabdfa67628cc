package main

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/paretopress/paretopress/internal/store/storetest"
)

// link is a TCP proxy on loopback that can be cut and slowed down: the network between the machines
// of a test.
type link struct {
	address string
	to      string
	cut     atomic.Bool
	delay   atomic.Int64 // nanoseconds for each packet
	mu      sync.Mutex
	open    map[net.Conn]bool
}

func newLink(t *testing.T, to string) *link {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	k := &link{address: l.Addr().String(), to: to, open: map[net.Conn]bool{}}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go k.serve(c)
		}
	}()
	return k
}

func (k *link) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	if k.cut.Load() {
		return
	}
	far, err := net.DialTimeout("tcp", k.to, time.Second)
	if err != nil {
		return
	}
	defer func() { _ = far.Close() }()
	k.mu.Lock()
	k.open[c], k.open[far] = true, true
	k.mu.Unlock()
	done := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{c, far}, {far, c}} {
		go func() {
			k.copy(way[1], way[0])
			done <- struct{}{}
		}()
	}
	<-done
	k.mu.Lock()
	delete(k.open, c)
	delete(k.open, far)
	k.mu.Unlock()
}

func (k *link) copy(to io.Writer, from io.Reader) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		time.Sleep(time.Duration(k.delay.Load()))
		if _, e := to.Write(buffer[:n]); err != nil || e != nil {
			return
		}
	}
}

// sever cuts the network for a while.
func (k *link) sever(d time.Duration) {
	k.cut.Store(true)
	k.mu.Lock()
	for c := range k.open {
		_ = c.Close()
	}
	k.mu.Unlock()
	time.Sleep(d)
	k.cut.Store(false)
}

// bucket is an S3 service on loopback that can fail, be slow and be full.
type bucket struct {
	url                 string
	failing, slow, full atomic.Bool
	scores              sync.Map // a *requests for each name of a score
}

// requests counts what workers have asked of one score. A worker looks for a score before it writes
// it, so several may write it only if all have looked before the first one was done.
type requests struct {
	stored         atomic.Bool
	missed, writes atomic.Int64
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	b := &bucket{}
	b.url = storetest.Bucket(t, b.around)
	return b
}

// around lets requests to the service fail as the bucket says.
func (b *bucket) around(service http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if b.slow.Load() {
			time.Sleep(300 * time.Millisecond)
		}
		switch {
		case b.failing.Load():
			http.Error(w, "", http.StatusServiceUnavailable)
			return
		case b.full.Load() && r.Method == http.MethodPut:
			w.WriteHeader(http.StatusInsufficientStorage)
			return
		case strings.Contains(r.URL.Path, "/scores/"):
			v, _ := b.scores.LoadOrStore(r.URL.Path, new(requests))
			switch score := v.(*requests); {
			case r.Method == http.MethodHead && !score.stored.Load():
				score.missed.Add(1)
			case r.Method == http.MethodPut:
				score.writes.Add(1)
				defer func() { score.stored.CompareAndSwap(false, r.Context().Err() == nil) }()
			}
		}
		service.ServeHTTP(w, r)
	})
}
