package metrics

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.temporal.io/sdk/client"
)

// series are the metrics of Temporal's SDK. It gives one name several sets of labels, which
// Prometheus allows and vectors of its client do not: so every series is a metric of its own.
type series struct {
	mu  sync.Mutex
	all map[string]prometheus.Metric // by name and labels
}

func newSeries() *series { return &series{all: map[string]prometheus.Metric{}} }

// Describe implements [prometheus.Collector]: nothing is known before it happens.
func (s *series) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (s *series) Collect(out chan<- prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.all {
		out <- m
	}
}

// metric returns the metric with this name and labels, which it makes if there is none.
func metric[M prometheus.Metric](h handler, name string, create func(prometheus.Opts) M) M {
	h.series.mu.Lock()
	defer h.series.mu.Unlock()
	key := name + h.key
	m, ok := h.series.all[key]
	if !ok {
		m = create(prometheus.Opts{Name: name, Help: "A metric of the Temporal SDK.", ConstLabels: h.labels})
		h.series.all[key] = m
	}
	return m.(M)
}

// handler implements [client.MetricsHandler] with the names that the SDK's own handler for
// Prometheus gives.
type handler struct {
	series *series
	labels map[string]string
	key    string // the labels, in order
}

var _ client.MetricsHandler = handler{}

func (h handler) WithTags(tags map[string]string) client.MetricsHandler {
	labels := map[string]string{}
	maps.Copy(labels, h.labels)
	maps.Copy(labels, tags)
	var key strings.Builder
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		key.WriteString("\x00" + name + "\x00" + labels[name])
	}
	return handler{h.series, labels, key.String()}
}

func (h handler) Counter(name string) client.MetricsCounter {
	c := metric(h, name+"_total", func(o prometheus.Opts) prometheus.Counter { return prometheus.NewCounter(prometheus.CounterOpts(o)) })
	return counterFunc(func(n int64) { c.Add(float64(n)) })
}

func (h handler) Gauge(name string) client.MetricsGauge {
	g := metric(h, name, func(o prometheus.Opts) prometheus.Gauge { return prometheus.NewGauge(prometheus.GaugeOpts(o)) })
	return gaugeFunc(g.Set)
}

func (h handler) Timer(name string) client.MetricsTimer {
	t := metric(h, name+"_seconds", func(o prometheus.Opts) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: o.Name, Help: o.Help, ConstLabels: o.ConstLabels, Buckets: buckets})
	})
	return timerFunc(func(d time.Duration) { t.Observe(d.Seconds()) })
}

// buckets reach from a call on the same machine to a step that takes an hour: 1 ms to 4194 s.
var buckets = prometheus.ExponentialBuckets(0.001, 4, 12)

type (
	counterFunc func(int64)
	gaugeFunc   func(float64)
	timerFunc   func(time.Duration)
)

func (f counterFunc) Inc(n int64)          { f(n) }
func (f gaugeFunc) Update(v float64)       { f(v) }
func (f timerFunc) Record(d time.Duration) { f(d) }
