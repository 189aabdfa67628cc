package launch

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/app/metrics"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
)

// health is the content of /healthz and /readyz.
type health struct {
	Ready      bool   `json:"ready"`
	Server     bool   `json:"server"`         // answers
	Sick       string `json:"sick,omitempty"` // why the workers take no tasks
	FreeBytes  int64  `json:"disk_free_bytes"`
	CacheBytes int64  `json:"cache_bytes"`
}

// diskUse is the size of the copies of stores, which takes a walk to find out.
type diskUse struct {
	mu    sync.Mutex
	at    time.Time
	bytes int64
}

func (d *Daemon) health(data string) (h health) {
	if w := d.workers.Load(); w != nil && w.Sick() != nil {
		h.Sick = ui.OneLine(w.Sick())
	}
	h.Server = d.answers.Load()
	h.Ready = h.Server && h.Sick == ""
	_, h.FreeBytes, _ = machine.DiskOf(data)
	d.disk.mu.Lock()
	defer d.disk.mu.Unlock()
	if time.Since(d.disk.at) > time.Minute {
		d.disk.at = time.Now()
		d.disk.bytes, _, _ = durable.DiskUse(filepath.Join(data, storeCacheDir)) // there may be none yet
	}
	h.CacheBytes = d.disk.bytes
	return h
}

// serveMetrics counts what the workers of this process do, and serves that and their health at the
// address of --metrics. Without one it does nothing.
func (ln *Launcher) serveMetrics(d *Daemon) (stop func(), err error) {
	if d.Metrics == "" {
		return func() {}, nil
	}
	ln.metrics = metrics.New()
	data := ln.Catalog.Data
	ln.metrics.Gauge("paretopress_disk_free_bytes", "Free space on the disk of the data directory.", func() float64 { return float64(d.health(data).FreeBytes) })
	ln.metrics.Gauge("paretopress_cache_bytes", "Size of the local cache of files from stores.", func() float64 { return float64(d.health(data).CacheBytes) })
	ln.metrics.Gauge("paretopress_ready", "1 while the server answers and the machine takes tasks.", func() float64 {
		if d.health(data).Ready {
			return 1
		}
		return 0
	})
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", ln.metrics.Handler())
	for _, path := range []string{"/healthz", "/readyz"} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			h := d.health(data)
			w.Header().Set("Content-Type", "application/json")
			if path == "/readyz" && !h.Ready { // a restart, as after a failed /healthz, would mend none of it
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_ = json.NewEncoder(w).Encode(h) // the asker has gone
		})
	}
	url, stop, err := Listen("--metrics", d.Metrics, mux)
	if err != nil {
		return nil, err
	}
	ln.Say("metrics at %s/metrics", url)
	return stop, nil
}
