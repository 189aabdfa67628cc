package evalworker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Service is what a worker with a store does because it stays and works for others.
type Service struct {
	// Intake reads a submitted job. With it the worker is also a home of the runs whose folders are
	// in the store; nil: it only computes.
	Intake func(context.Context, payload.IntakeInput) (payload.RunInput, error)
	Log    *slog.Logger
}

// Times between two looks at the machine: while it is well, and the least and the most that it
// stays aside once it is sick.
const (
	lookEvery   = 10 * time.Second
	leastAside  = 2 * time.Second
	mostAside   = time.Minute
	lookTimeout = 20 * time.Second
)

// service keeps a sick machine from failing the jobs of others. All methods of nil say that it is
// well.
type service struct {
	Service
	examine func(context.Context) error

	mu    sync.Mutex
	sick  error         // why it takes no tasks; nil: it does
	well  chan struct{} // closed while it does
	until time.Time     // of the next look
	pause time.Duration // grows with each relapse, until a task succeeds
}

func newService(s Service, examine func(context.Context) error) *service {
	well := make(chan struct{})
	close(well)
	return &service{Service: s, examine: examine, well: well, pause: leastAside}
}

// watch looks at the machine now and then, until ctx ends.
func (s *service) watch(ctx context.Context) {
	for tick := time.Tick(leastAside / 4); ctx.Err() == nil; <-tick {
		s.mu.Lock()
		due := time.Now().After(s.until)
		s.mu.Unlock()
		if due {
			s.look(ctx)
		}
	}
}

// look examines the machine, and lets it step aside or go on.
func (s *service) look(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	err := s.examine(bounded)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.stepAside(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.until) { // a task has failed meanwhile
		return
	}
	if s.sick != nil {
		s.Log.Info("this machine takes tasks again")
		close(s.well)
	}
	s.sick, s.until = nil, time.Now().Add(lookEvery)
}

func (s *service) stepAside(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sick != nil && time.Now().Before(s.until) { // tasks that ran side by side fail together
		return
	}
	if s.sick == nil {
		s.well = make(chan struct{})
		s.Log.Error("this machine stops taking tasks and will check again later", "error", why.Error())
	}
	s.sick, s.until, s.pause = why, time.Now().Add(s.pause), min(4*s.pause, mostAside)
}

// trouble returns why the machine takes no tasks, or nil.
func (s *service) trouble() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sick
}

// gate waits until the machine is well.
func (s *service) gate(ctx context.Context) error {
	s.mu.Lock()
	well := s.well
	s.mu.Unlock()
	select {
	case <-well:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// forOthers reports whether other machines could do the activity of ctx as well.
func (s *service) forOthers(ctx context.Context) bool {
	if s == nil {
		return false
	}
	queue := activity.GetInfo(ctx).TaskQueue
	return !strings.HasPrefix(queue, workflows.HomeQueue("")) && !strings.HasPrefix(queue, workflows.EvalQueue)
}

// errSick is the error of a task that the worker had asked for before it fell sick.
var errSick = errors.New("it is unhealthy")

// refusal returns an error if the activity of ctx is not even to be tried.
func (s *service) refusal(ctx context.Context) error {
	if why := s.trouble(); why != nil && s.forOthers(ctx) {
		return fault.Mark(errSick, why)
	}
	return nil
}

// judge returns the error of the activity of ctx as its workflow is to see it. If the machine is at
// fault, it steps aside.
func (s *service) judge(ctx context.Context, err error) error {
	if ctx.Err() != nil || !s.forOthers(ctx) || workflows.Judged(err) {
		return classify(err)
	}
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pause = leastAside
		return nil
	}
	if !errors.Is(err, errSick) {
		if !ofMachine(err, activity.GetInfo(ctx).ActivityType.Name) && s.trouble() == nil && s.examine(ctx) == nil {
			return classify(fmt.Errorf("%w (on %s)", err, machine.Name()))
		}
		s.stepAside(err)
	}
	return workflows.SteppedAside(fmt.Errorf("%s has stopped taking tasks: %w", machine.Name(), err))
}

// ofMachine reports whether an error of an activity would not have happened on a healthy machine.
func ofMachine(err error, name string) bool {
	if machine.IsErrno(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO) {
		return true
	}
	signs := []error{store.ErrUnavailable, store.ErrRefused}
	if name != workflows.ActivityIntake { // which alone reads the paths that a user has named
		signs = append(signs, fs.ErrPermission)
		if !errors.Is(err, fs.ErrNotExist) { // On Windows a missing directory is ENOTDIR too.
			signs = append(signs, syscall.ENOTDIR)
		}
	}
	if workflows.InPool(name) { // the run's home has opened the model, so this copy is broken
		signs = append(signs, fault.ErrChanged, fault.ErrMalformed)
	}
	return slices.ContainsFunc(signs, func(sign error) bool { return errors.Is(err, sign) })
}
