package evalworker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// relayWindows is the number of calibration windows of a [relayRun].
const relayWindows = 8

// relayRun makes an initial file of a model with three blocks. Each BuildLevels activity runs on a
// new machine that shares only the store with the others.
type relayRun struct {
	t     *testing.T
	store *store.Store
	// before may change the input of an activity. kill is asked after every computed batch.
	before func(*payload.BuildLevelsInput)
	kill   func(block, windows int) bool

	mu       sync.Mutex
	computed map[int]int // windows, by block
	stalls   int
}

func (r *relayRun) machine(slots int) *Workbench {
	w := NewWorkbench(Options{Threads: 1, Slots: slots})
	w.Connect(&Remote{Store: r.store, Cache: r.t.TempDir()})
	r.t.Cleanup(func() { require.NoError(r.t, w.Close()) })
	return w
}

// file does the run and returns the digest of its file.
func (r *relayRun) file(t *testing.T, model string, workers int) string {
	var err error
	r.t, r.computed = t, map[int]int{}
	r.store, err = store.Open(t.Context(), t.TempDir(), nil)
	require.NoError(t, err)
	folder := runtest.NewFolder(t, model, func(j *jobs.Run) {
		j.Deployable, j.Target, j.Types = jobs.DeployableGGUF, "bpw=6", []string{"q8_0", "q4_0"}
		j.Group, j.Bits, j.Method, j.QuantMethod = 0, nil, jobs.MethodGuided, jobs.QuantCD
		j.Workers = workers
	})
	job, err := jobs.ReadRun(folder)
	require.NoError(t, err)
	in := RunInput(folder, "", job)
	in.Quick = true
	home := NewActivities(r.machine(workers))
	home.beat = func(context.Context, ...any) {}
	l := &local{bench: home.bench, folder: folder}
	_, err = l.run(t.Context(), in, func(ctx context.Context, activity string, in any) (any, error) {
		if build, ok := in.(payload.BuildLevelsInput); ok {
			return r.build(ctx, build)
		}
		args := []reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(in)}
		out := reflect.ValueOf(home).MethodByName(activity).Call(args)
		err, _ := out[1].Interface().(error)
		return out[0].Interface(), err
	})
	require.NoError(t, err)
	objects, err := r.store.List(t.Context(), "banks/")
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprint(objects), "states/", "hidden states are left in the store")
	files, err := filepath.Glob(filepath.Join(folder, "*.gguf"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	return durable.Digest(runtest.ReadFile(t, files[0]))
}

// build runs an activity, and runs it again if its worker is killed.
func (r *relayRun) build(ctx context.Context, in payload.BuildLevelsInput) (payload.BuildLevelsResult, error) {
	if r.before != nil {
		r.before(&in)
	}
	w, here := r.machine(1), in
	var err error
	if here.Folder, err = w.link.Visit(ctx, "/nowhere", in.Shared); err != nil {
		return payload.BuildLevelsResult{}, err
	}
	alive, kill := context.WithCancel(ctx)
	defer kill()
	passed := map[int]int{}
	out, err := w.BuildLevels(alive, here, func(p payload.Progress) {
		var block, windows int
		if _, err := fmt.Sscanf(p.Note, "block %d, %d of", &block, &windows); err != nil {
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.computed[block] += windows - passed[block]
		passed[block] = windows
		if r.kill != nil && r.kill(block, windows) {
			r.kill = nil
			kill()
		}
	})
	if alive.Err() != nil && ctx.Err() == nil {
		return r.build(ctx, in)
	}
	if out.Stalled {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.stalls++
	}
	return out, errors.Join(err, w.link.FlushBanks())
}

func TestWorkersRelayHiddenStates(t *testing.T) {
	model := modeltest.FolderOf(t, modeltest.Model{Layers: 3, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: wideFFN})
	want := new(relayRun).file(t, model, 1)
	const n = relayWindows

	t.Run("every block is computed once", func(t *testing.T) {
		r := new(relayRun)
		require.Equal(t, want, r.file(t, model, 3))
		require.Equal(t, map[int]int{0: n, 1: n, 2: n, 3: n}, r.computed)
	})
	t.Run("a killed worker loses only its block", func(t *testing.T) {
		r := &relayRun{kill: func(block, windows int) bool { return block == 1 && windows == 3 }}
		require.Equal(t, want, r.file(t, model, 2))
		require.Equal(t, map[int]int{0: n, 1: 3 + n, 2: n, 3: n}, r.computed)
	})
	t.Run("a block that waits in vain frees its worker", func(t *testing.T) {
		modeltest.Slow(t)
		r := new(relayRun)
		r.before = func(in *payload.BuildLevelsInput) {
			if in.From == 1 && in.Relay.Patience > 0 {
				in.Relay.Patience = time.Nanosecond
			}
			for deadline := time.Now().Add(time.Minute); in.From == 0 && time.Now().Before(deadline); {
				r.mu.Lock()
				stalls := r.stalls
				r.mu.Unlock()
				if stalls > 0 {
					return
				}
				time.Sleep(time.Millisecond)
			}
		}
		require.Equal(t, want, r.file(t, model, 2))
		require.Equal(t, 1, r.stalls)
		require.Equal(t, map[int]int{0: n, 1: n, 2: n, 3: n}, r.computed)
	})
	t.Run("states that were never sent are computed again", func(t *testing.T) {
		modeltest.Slow(t)
		r := &relayRun{before: func(in *payload.BuildLevelsInput) {
			if in.From == 0 && in.To == 1 { // as on a worker of an earlier version
				in.Relay = payload.Relay{}
			}
			if in.From == 1 {
				in.Relay.Patience = min(in.Relay.Patience, time.Nanosecond)
			}
		}}
		require.Equal(t, want, r.file(t, model, 2))
		require.Equal(t, map[int]int{0: n, 1: n, 2: n, 3: n}, r.computed, "block 1 must run block 0 for itself")
	})
}
