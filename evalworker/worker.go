package evalworker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
)

// homeSteps is how many steps of runs whose folders are here may run at once. They wait for one
// another only where they need a loaded model.
const homeSteps = 8

// Worker executes workflow tasks and activities for a Temporal server.
type Worker struct {
	bench      *Workbench
	activities *Activities
	client     client.Client
	store      string   // id of the store, if there is one
	keys       []string // ids of the keys whose jobs it takes, beside those without one
	queues     []queue
	polling    []worker.Worker
	announces  bool
	leave      func() // withdraws its announcement; nil: there is none
	running    context.Context
	end        context.CancelFunc

	local     client.Client  // If set, the worker also polls the job queues of this server.
	discovery sync.WaitGroup // goroutines that start and stop those pollers
}

// queue is a queue of activities that a worker polls.
type queue struct {
	client client.Client
	name   string
	slots  int
	shared bool // other machines poll it too, so this one can step aside
}

// New returns a worker that has not been started.
func New(c client.Client, o Options) (*Worker, error) {
	w := newWorker(c, o)
	w.AlsoLocal(c)
	return w, nil
}

// NewRemote returns a worker, not yet started, for runs that exchange their artefacts through a
// store. It does the steps that own the folders on this machine, whose id is home, unless that is
// empty, and with compute also those that any machine can do.
func NewRemote(c client.Client, o Options, r *remote.Config, home string, compute bool) (*Worker, error) {
	w := newWorker(c, o)
	w.bench.Connect(r)
	w.store, w.announces = r.Store.ID(), compute
	if home != "" {
		w.queues = append(w.queues, queue{c, workflows.HomeQueue(home), homeSteps, false})
	}
	if compute {
		w.queues = append(w.queues, queue{c, workflows.PoolQueue(w.store), w.bench.host.Options.Slots, true})
	}
	return w, nil
}

// AlsoLocal lets a worker from [NewRemote] also work on runs without a store, whose folders must be
// under the same paths here. It must be called before Start.
func (w *Worker) AlsoLocal(c client.Client) {
	w.local = c
	w.queues = append(w.queues, queue{c, workflows.EvalQueue, w.bench.host.Options.Slots, false})
}

// AlsoKeys lets the worker take the jobs that are encrypted with the keys that have these ids,
// which its client must know. It must be called before Start.
func (w *Worker) AlsoKeys(ids ...string) { w.keys = append(w.keys, ids...) }

// Stay tells a worker from [NewRemote] that it works for others: while its machine is sick, it
// leaves their tasks to healthy ones. It must be called before Start.
func (w *Worker) Stay(s Service) {
	w.activities.service = newService(s, w.bench.link.Examine)
	if s.Intake != nil {
		w.queues = append(w.queues, queue{w.client, workflows.HostQueue(w.store), homeSteps, true}, queue{w.client, workflows.IntakeQueue, 2, true})
	}
}

// Sick returns why a worker that stays takes no tasks at present, or nil.
func (w *Worker) Sick() error { return w.activities.service.trouble() }

func newWorker(c client.Client, o Options) *Worker {
	bench := NewWorkbench(o)
	w := &Worker{bench: bench, activities: NewActivities(bench), client: c}
	w.running, w.end = context.WithCancel(context.Background())
	return w
}

// Start starts to poll the server for tasks.
func (w *Worker) Start() error {
	service := w.activities.service
	if service != nil {
		service.look(w.running)
		go service.watch(w.running)
	}
	if w.announces {
		if err := w.announce(); err != nil {
			w.end()
			return fmt.Errorf("evalworker: start: %w", err)
		}
	}
	var all []worker.Worker
	for _, key := range append([]string{""}, w.keys...) {
		all = append(all, workflows.NewKeyedWorker(w.client, key))
	}
	for _, key := range append([]string{""}, w.keys...) {
		for _, q := range w.withNeeds(w.queues) {
			var gate func(context.Context) error
			if q.shared && service != nil {
				gate = service.gate
			}
			activities := workflows.NewGatedWorker(q.client, workflows.Keyed(q.name, key), q.slots, gate)
			w.activities.Register(activities)
			all = append(all, activities)
		}
	}
	for _, one := range all {
		if err := one.Start(); err != nil {
			w.stopPolling()
			return fmt.Errorf("evalworker: start: %w", err)
		}
		w.polling = append(w.polling, one)
	}
	if w.local != nil {
		w.discovery.Go(func() { w.serveJobQueues(w.local) })
	}
	return nil
}

// withNeeds returns the queues and their variants for jobs that need one of the worker's commands
// or optimisers.
func (w *Worker) withNeeds(queues []queue) []queue {
	all := slices.Clone(queues)
	for _, need := range append(search.Registered(), slices.Sorted(maps.Keys(w.bench.host.Options.Commands))...) {
		for _, q := range queues {
			if q.name != workflows.IntakeQueue {
				q.name = workflows.Needing(q.name, need)
				all = append(all, q)
			}
		}
	}
	return all
}

// announce announces the worker in its store until it stops, unless it is sick. An announcement
// that fails later is made up for by the next.
func (w *Worker) announce() error {
	link := w.bench.link
	name, leave := link.Seat()
	once := func() error {
		if w.Sick() != nil {
			return nil
		}
		return link.Announce(name)
	}
	if err := once(); err != nil {
		leave()
		return err
	}
	w.leave = func() { link.Withdraw(name); leave() }
	go func() {
		for tick := time.Tick(remote.AnnounceEvery); ; {
			select {
			case <-w.running.Done():
				return
			case <-tick:
				_ = once()
			}
		}
	}()
	return nil
}

// stopPolling ends all that Start has begun, the workflows last.
func (w *Worker) stopPolling() {
	w.end()
	if w.leave != nil {
		w.leave()
	}
	w.activities.Stop()
	w.discovery.Wait()
	for _, one := range slices.Backward(w.polling) {
		one.Stop()
	}
	w.leave, w.polling = nil, nil
}

// Stop stops polling, interrupts running activities, each of which loses at most the candidates
// that it is scoring, and frees models and banks. Another worker can then continue.
func (w *Worker) Stop() error {
	w.stopPolling()
	w.activities.Wait()
	return w.bench.Close()
}
