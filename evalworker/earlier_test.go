package evalworker

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

func prepareAnew(t *testing.T, folder string) error {
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	_, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
	return err
}

func begunRun(t *testing.T, model string, change func(*jobs.Run)) *rundir.Run {
	t.Helper()
	folder := runtest.NewFolder(t, model, change)
	if err := prepareAnew(t, folder); err != nil {
		t.Fatal(err)
	}
	r, err := rundir.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func wantCannotContinue(t *testing.T, r *rundir.Run, cause string) {
	t.Helper()
	if err := inputs.CheckInputs(r.Folder, r.Job); err != nil {
		t.Errorf("got %v, want no changed file", err)
	}
	if err := prepareAnew(t, r.Folder); !errors.Is(err, fault.ErrChanged) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want an error with %q", err, cause)
	}
}

func TestEarlierRunContinuesWithoutSeparateMTP(t *testing.T) {
	trunk, head := modeltest.ConvertedFamilies()["qwen3_5"], modeltest.ConvertedFamilies()["qwen3_5"]
	maps.DeleteFunc(trunk.Shapes, func(name string, _ []int) bool { return strings.HasPrefix(name, "mtp.") })
	maps.DeleteFunc(head.Shapes, func(name string, _ []int) bool { return trunk.Shapes[name] != nil })
	dir := trunk.Folder(t)
	r := begunRun(t, dir, nil) // Earlier versions did not read the next two files.
	weights := runtest.ReadFile(t, filepath.Join(head.Folder(t), "model.safetensors"))
	runtest.WriteFile(t, filepath.Join(dir, "mtp.safetensors"), weights)
	runtest.WriteFile(t, filepath.Join(dir, "model.safetensors.index.json"),
		[]byte(`{"weight_map":{"a":"model.safetensors","mtp.fc.weight":"mtp.safetensors"}}`))
	if err := errors.Join(inputs.CheckInputs(r.Folder, r.Job), prepareAnew(t, r.Folder)); err != nil {
		t.Fatal(err)
	}

	pool := evaluator.NewPool(evaluator.Options{})
	defer pool.Close()
	key := host.ModelKey(r)
	for _, key.Digest = range []string{r.Prepared.Model, ""} {
		s, err := pool.Acquire(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := len(s.Checkpoint.Config().MTP()) > 0, key.Digest == ""; got != want {
			t.Errorf("digest %q: has an MTP head: got %t, want %t", key.Digest, got, want)
		}
		pool.Release(s)
	}
}

func TestEarlierRunKeepsItsLongerHeader(t *testing.T) {
	r := begunRun(t, modeltest.Folder(t), nil)
	r.Space.FixedBytes += 64
	r.Prepared.Space = r.Space.Digest()
	runtest.WriteFile(t, filepath.Join(r.Folder, jobdir.Space), durable.EncodeJSON(r.Space))
	runtest.WriteFile(t, filepath.Join(r.Folder, jobdir.Prepared), durable.EncodeJSON(r.Prepared))
	if err := prepareAnew(t, r.Folder); err != nil {
		t.Error(err)
	}
}

func TestEarlierRunWithWrongPromptsStops(t *testing.T) {
	path := filepath.Join(t.TempDir(), "questions.jsonl")
	data := []byte(`{"passage":"It is red.","question":"Colour?","choices":["red","blue"],"answer":0}`)
	runtest.WriteFile(t, path, data)
	r := begunRun(t, modeltest.Folder(t), func(j *jobs.Run) { j.Task = path })
	r.Prepared.Task = fmt.Sprintf("%x", sha256.Sum256(data))
	runtest.WriteFile(t, filepath.Join(r.Folder, jobdir.Prepared), durable.EncodeJSON(r.Prepared))
	runtest.WriteFile(t, path, data) // Only a file that is newer than the run is compared.
	wantCannotContinue(t, r, "wrong prompts")
}

func TestEarlierRunWithOtherTokensStops(t *testing.T) {
	r := begunRun(t, modeltest.Folder(t), nil)
	other := runtest.ReadFile(t, filepath.Join(r.Folder, jobdir.Tokens, rundir.PartSearch))
	runtest.WriteFile(t, filepath.Join(r.Folder, jobdir.Tokens, rundir.PartHeldOut), other)
	wantCannotContinue(t, r, "tokenized differently")
}
