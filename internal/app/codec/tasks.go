package codec

import (
	"context"
	"sync"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/proto"
)

// taskKeys remembers the key of each task that a client's workers have taken. The SDK's converters
// cannot tell one job from another, so answers are encrypted anew on their way to the server.
type taskKeys struct {
	keys *Keys

	mu sync.Mutex
	// The ids of keys by task token and by the id of a workflow's run. When recent is full it takes
	// the place of older, so what nobody has asked for meanwhile is forgotten.
	recent, older map[string]string
}

// remembered is the size at which [taskKeys.recent] is full. A worker caches at most 10,000
// workflows.
const remembered = 50_000

func (t *taskKeys) set(name, id string) {
	if len(t.recent) >= remembered || t.recent == nil {
		t.recent, t.older = map[string]string{}, t.recent
	}
	t.recent[name] = id
}

func (t *taskKeys) get(name string) (id string, ok bool) {
	if id, ok = t.recent[name]; !ok {
		if id, ok = t.older[name]; ok {
			t.set(name, id)
		}
	}
	return id, ok
}

// note remembers the keys of the tasks in a message of the server.
func (t *taskKeys) note(m proto.Message) {
	if len(t.keys.all) == 0 {
		return
	}
	switch m := m.(type) {
	case *workflowservice.RespondWorkflowTaskCompletedResponse:
		t.note(m.GetWorkflowTask())
		for _, task := range m.GetActivityTasks() {
			t.note(task)
		}
	case *workflowservice.PollActivityTaskQueueResponse:
		t.mu.Lock()
		defer t.mu.Unlock()
		t.set(string(m.GetTaskToken()), keyOf(m.GetInput()))
	case *workflowservice.PollWorkflowTaskQueueResponse:
		t.mu.Lock()
		defer t.mu.Unlock()
		run := m.GetWorkflowExecution().GetRunId()
		// Only a worker's first task of a run has the beginning of its history.
		if events := m.GetHistory().GetEvents(); len(events) > 0 && events[0].GetEventId() == 1 {
			t.set(run, keyOf(events[0].GetWorkflowExecutionStartedEventAttributes().GetInput()))
		}
		if id, ok := t.get(run); ok {
			t.set(string(m.GetTaskToken()), id)
		}
	}
}

// keyOf returns the id of the key that an input is encrypted with, or an empty string.
func keyOf(input *commonpb.Payloads) string {
	for _, p := range input.GetPayloads() {
		if encrypted(p) {
			return string(p.GetMetadata()[keyID])
		}
	}
	return ""
}

type keyOfCalls struct{}

// WithKey returns ctx for calls of a client that are encrypted with the key that has an id, or with
// none, whichever key encrypts otherwise.
func WithKey(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, keyOfCalls{}, id)
}

// answer returns a request with the key of the task that it is about, or of [WithKey], and any
// other as it is.
func (t *taskKeys) answer(ctx context.Context, request any) (any, error) {
	about, ok := request.(proto.Message)
	if !ok || len(t.keys.all) == 0 {
		return request, nil
	}
	id, known := ctx.Value(keyOfCalls{}).(string)
	if task, ok := request.(interface{ GetTaskToken() []byte }); ok {
		t.mu.Lock()
		id, known = t.get(string(task.GetTaskToken()))
		t.mu.Unlock()
	}
	if !known || id != "" && (id == t.keys.first || t.keys.all[id] == nil) {
		return request, nil
	}
	m := proto.Clone(about) // the SDK may send the request again
	if id == "" {
		return m, t.keys.reveal(ctx, m)
	}
	return m, visit(ctx, m, func(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
		plain, err := t.keys.Decode(payloads)
		if err != nil {
			return nil, err
		}
		return t.keys.encode(id, plain)
	})
}
