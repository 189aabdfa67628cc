package workflows

import (
	"context"
	"sync"
	"time"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"
	"golang.org/x/sync/semaphore"
)

// Lead is how long before its end an activity may be told to [EndsSoon]. In this time the worker
// gets the next one, which takes some ten milliseconds, and more where many activities end at once.
const Lead = 250 * time.Millisecond

// EndsSoon tells the worker of an activity that it will end within about [Lead], so that the worker
// asks for another one already. If an activity never calls it, the worker asks when the activity
// returns, before the server has its result.
func EndsSoon(ctx context.Context) {
	if tell, ok := ctx.Value(endsSoonKey{}).(func()); ok {
		tell()
	}
}

type endsSoonKey struct{}

// slots are the activities that a worker takes at once, beside those that end soon.
type slots struct {
	interceptor.WorkerInterceptorBase
	n    int
	free *semaphore.Weighted
	gate func(context.Context) error // see [NewGatedWorker]

	mu     sync.Mutex
	ending int // activities whose slots are free although the worker has not released them
}

func newSlots(n int) *slots { return &slots{n: n, free: semaphore.NewWeighted(int64(n))} }

func (s *slots) endsSoon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ending++
	s.free.Release(1)
}

// ReserveSlot waits for a slot, which the worker then asks the server to fill.
func (s *slots) ReserveSlot(ctx context.Context, _ worker.SlotReservationInfo) (*worker.SlotPermit, error) {
	err := s.free.Acquire(ctx, 1)
	if err == nil && s.gate != nil {
		if err = s.gate(ctx); err != nil {
			s.free.Release(1)
		}
	}
	return &worker.SlotPermit{}, err
}

// TryReserveSlot is [slots.ReserveSlot] without waiting.
func (s *slots) TryReserveSlot(worker.SlotReservationInfo) *worker.SlotPermit {
	if !s.free.TryAcquire(1) {
		return nil
	}
	return &worker.SlotPermit{}
}

// MarkSlotUsed does nothing.
func (s *slots) MarkSlotUsed(worker.SlotMarkUsedInfo) {}

// ReleaseSlot frees a slot, unless one was freed early. It need not be the same: only their number
// counts.
func (s *slots) ReleaseSlot(worker.SlotReleaseInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending > 0 {
		s.ending--
		return
	}
	s.free.Release(1)
}

// MaxSlots returns the number of slots.
func (s *slots) MaxSlots() int { return s.n }

// InterceptActivity lets activities call [EndsSoon].
func (s *slots) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &slotted{interceptor.ActivityInboundInterceptorBase{Next: next}, s}
}

type slotted struct {
	interceptor.ActivityInboundInterceptorBase
	slots *slots
}

func (a *slotted) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	tell := sync.OnceFunc(a.slots.endsSoon)
	defer tell()
	return a.Next.ExecuteActivity(context.WithValue(ctx, endsSoonKey{}, tell), in)
}
