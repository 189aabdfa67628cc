package evalworker

import (
	"sync"
	"time"

	"github.com/paretopress/paretopress/workflows/payload"
)

// paceMeter holds the latest progress of an activity, and measures how fast it advances.
type paceMeter struct {
	mu     sync.Mutex
	latest payload.Progress
	began  time.Time // when this kind of work was first reported
	marks  []mark    // the last advance of each second, for the second half of the time since then
}

type mark struct {
	at   time.Duration // since began
	done int64
}

// record notes a report. The first one is no advance, so the time to load a model does not count.
// Old advances are dropped, because a resumed activity begins by racing through stored work.
func (m *paceMeter) record(p payload.Progress, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.latest
	m.latest = p
	if p.Unit != before.Unit || p.Total != before.Total {
		m.began, m.marks = now, nil
		return
	}
	at, last := now.Sub(m.began), len(m.marks)-1
	if p.Done <= before.Done || last >= 0 && p.Done <= m.marks[last].done {
		return
	}
	if last >= 0 && m.marks[last].at/time.Second == at/time.Second {
		m.marks = m.marks[:last]
	}
	m.marks = append(m.marks, mark{at, p.Done})
	for len(m.marks) > 2 && m.marks[1].at <= at/2 {
		m.marks = m.marks[1:]
	}
}

// read returns the latest progress and the seconds that one of its units takes. These are 0 if too
// little was measured, or if the activity has stood still for much longer than was measured.
func (m *paceMeter) read(now time.Time) (p payload.Progress, unitSeconds float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.marks) < 2 {
		return m.latest, 0
	}
	first, last := m.marks[0], m.marks[len(m.marks)-1]
	measured, idle := last.at-first.at, now.Sub(m.began)-last.at
	if measured < heartbeatEvery || idle > 2*measured {
		return m.latest, 0
	}
	return m.latest, measured.Seconds() / float64(last.done-first.done)
}
