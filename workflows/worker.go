package workflows

import (
	"context"
	"runtime/debug"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// Register registers the workflows of this package under their stable names.
func Register(r worker.WorkflowRegistry) {
	r.RegisterWorkflowWithOptions(Compress, workflow.RegisterOptions{Name: WorkflowCompress})
	r.RegisterWorkflowWithOptions(BuildBank, workflow.RegisterOptions{Name: WorkflowBuildBank})
	r.RegisterWorkflowWithOptions(Search, workflow.RegisterOptions{Name: WorkflowSearch})
	r.RegisterWorkflowWithOptions(Finetune, workflow.RegisterOptions{Name: WorkflowFinetune})
	r.RegisterWorkflowWithOptions(Subnets, workflow.RegisterOptions{Name: WorkflowSubnets})
}

// NewWorker returns a worker for the workflows (no activities), not yet started.
func NewWorker(c client.Client) worker.Worker { return NewKeyedWorker(c, "") }

// NewKeyedWorker is [NewWorker] for the jobs that are encrypted with the key that has an id.
func NewKeyedWorker(c client.Client, key string) worker.Worker {
	w := worker.New(c, Keyed(WorkflowQueue, key), worker.Options{
		LocalActivityWorkerOnly:          true,
		MaxConcurrentWorkflowTaskPollers: 4,
		StickyScheduleToStartTimeout:     time.Second, // a killed worker's sticky queue is given up quickly
		DisableRegistrationAliasing:      true,
		WorkerStopTimeout:                5 * time.Second,
	})
	Register(w)
	return w
}

const (
	// HeartbeatDelay is the maximum time until a recorded heartbeat reaches the server. It is also
	// how late a cancellation may be noticed, and how much progress is lost if a worker is killed.
	HeartbeatDelay = 2 * time.Second
	// activityStopTimeout is how long running activities may take to end when the worker stops.
	activityStopTimeout = 10 * time.Second
)

// NewActivityWorker returns a worker, not yet started and without activities, for a queue.
// Activities without a free slot here stay in it for other workers.
func NewActivityWorker(c client.Client, queue string, slots int) worker.Worker {
	return NewGatedWorker(c, queue, slots, nil)
}

// NewGatedWorker is [NewActivityWorker] for a worker that calls gate, unless it is nil, before it
// asks for an activity. It takes none while gate blocks, but those that it has asked for already.
func NewGatedWorker(c client.Client, queue string, slots int, gate func(context.Context) error) worker.Worker {
	s := newSlots(slots)
	s.gate = gate
	tuner, err := worker.NewCompositeTuner(worker.CompositeTunerOptions{ActivitySlotSupplier: s})
	if err != nil {
		panic(err) // without options that could be wrong
	}
	return worker.New(c, queue, worker.Options{
		Tuner:                            tuner,
		Interceptors:                     []interceptor.WorkerInterceptor{s},
		MaxConcurrentActivityTaskPollers: min(max(2, slots/4), 16),
		DisableWorkflowWorker:            true,
		DisableRegistrationAliasing:      true,
		MaxHeartbeatThrottleInterval:     HeartbeatDelay,
		DefaultHeartbeatThrottleInterval: HeartbeatDelay,
		WorkerStopTimeout:                activityStopTimeout,
	})
}

// The SDK identifies the program in histories by a hash of its file, which takes a third of a
// second at every start. What was built into it does as well.
func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		worker.SetBinaryChecksum(info.Main.Path + "@" + info.Main.Version)
	}
}
