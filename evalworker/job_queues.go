package evalworker

import (
	"slices"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/workflows"
)

// NewForQueue returns a worker, not yet started, that takes activities only from one queue, such
// as a [workflows.JobQueue].
func NewForQueue(c client.Client, o Options, name string) *Worker {
	w := newWorker(c, o)
	w.queues = []queue{{c, name, w.bench.host.Options.Slots, false}}
	return w
}

// discoverEvery is how often a worker lists the jobs that have a queue of their own. Servers limit
// the rate of such lists.
const discoverEvery = 10 * time.Second

// serveJobQueues polls the queue of every running job that has its own, until the worker stops.
// Whatever fails is tried again in the next round.
func (w *Worker) serveJobQueues(c client.Client) {
	polling := map[string]worker.Worker{}
	defer w.pollOnly(polling, nil)
	for {
		if running, err := workflows.Jobs(w.running, c, ""); err == nil {
			var queues []queue
			for _, job := range running {
				if name := job.Run.Tuning.Queue; name != "" {
					queues = append(queues, queue{c, name, w.bench.host.Options.Slots, false})
				}
			}
			w.pollOnly(polling, w.withNeeds(queues))
		}
		select {
		case <-w.running.Done():
			return
		case <-time.After(discoverEvery):
		}
	}
}

// pollOnly starts and stops pollers so that polling has one for each of the queues, by name.
func (w *Worker) pollOnly(polling map[string]worker.Worker, queues []queue) {
	for name, poller := range polling {
		if !slices.ContainsFunc(queues, func(q queue) bool { return q.name == name }) {
			w.discovery.Go(poller.Stop)
			delete(polling, name)
		}
	}
	for _, q := range queues {
		if polling[q.name] != nil || w.running.Err() != nil {
			continue
		}
		poller := workflows.NewActivityWorker(q.client, q.name, q.slots)
		w.activities.Register(poller)
		if poller.Start() == nil {
			polling[q.name] = poller
		}
	}
}
