package devserver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/paretopress/paretopress/internal/app/codec"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestEncrypted carries out a run whose client and workers have a key. The server keeps nothing but
// names that could be read without it, and workers without it do the run no harm.
func TestEncrypted(t *testing.T) {
	t.Parallel()
	keys, err := codec.New(bytes.Repeat([]byte{7}, 32))
	require.NoError(t, err)
	dir := t.TempDir()
	s := start(t, devserver.Options{DataDir: dir, Codec: keys.Handler})

	unreadable := make(chan error, 100)
	o := client.Options{HostPort: s.Address()}
	(&codec.Keys{}).Configure(&o, func(err error) { unreadable <- err })
	stranger := newRigWith(t, o, &flowtest.Activities{}, "")

	o = client.Options{HostPort: s.Address()}
	keys.Configure(&o, nil)
	c, err := client.Dial(o)
	require.NoError(t, err)
	defer c.Close()
	_, err = workflows.Start(t.Context(), c, input("r1"))
	require.NoError(t, err)
	err = <-unreadable
	require.ErrorIs(t, err, codec.ErrNoKey)
	require.ErrorContains(t, err, "neither PARETOPRESS_KEY")
	stranger.close()

	var calls atomic.Int32
	release := make(chan struct{})
	acts := &flowtest.Activities{Hook: func(_ context.Context, name string, _ any) error {
		if name != workflows.ActivityEvaluate {
			return nil
		}
		if calls.Add(1) == 1 {
			return errors.New("a passing trouble")
		}
		<-release
		return nil
	}}
	r := newRigWith(t, o, acts, "")
	r.await("the trouble in the status", func() bool {
		st, err := workflows.GetStatus(r.ctx, r.client, "r1") // fails until the stranger's task has timed out
		return err == nil && slices.ContainsFunc(st.Pending, func(p payload.Pending) bool { return p.Failure == "a passing trouble" })
	})
	close(release)
	var out payload.RunResult
	require.NoError(t, r.client.GetWorkflow(r.ctx, "r1", "").Get(r.ctx, &out))
	require.Equal(t, "/runs/r1", out.Folder)

	plain, err := client.Dial(client.Options{HostPort: s.Address(), Logger: quiet})
	require.NoError(t, err)
	defer plain.Close()
	d, err := plain.DescribeWorkflowExecution(r.ctx, "r1", "")
	require.NoError(t, err)
	folder := d.GetWorkflowExecutionInfo().GetMemo().GetFields()["folder"]
	require.Equal(t, "/runs/r1", decode(t, s, folder), "the UI decrypts")

	r.close()
	stop(t, s)
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		for _, secret := range []string{"/runs/r1", "bpw=3", "passing trouble", "4 units x 2 levels"} {
			require.False(t, bytes.Contains(data, []byte(secret)), "%s has %q", path, secret)
		}
		return err
	}))
}

// decode decodes a payload with a string as the UI's pages do.
func decode(t *testing.T, s *devserver.Server, p *commonpb.Payload) (text string) {
	t.Helper()
	_, body := get(t, s.UI()+"/api/v1/settings")
	var settings struct{ Codec struct{ Endpoint string } }
	require.NoError(t, json.Unmarshal([]byte(body), &settings), body)
	question, err := protojson.Marshal(&commonpb.Payloads{Payloads: []*commonpb.Payload{p}})
	require.NoError(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, settings.Codec.Endpoint+"/decode", bytes.NewReader(question))
	require.NoError(t, err)
	request.Header.Set("Origin", s.UI())
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, s.UI(), response.Header.Get("Access-Control-Allow-Origin"))
	var answer commonpb.Payloads
	var buffer bytes.Buffer
	_, err = buffer.ReadFrom(response.Body)
	require.NoError(t, err)
	require.NoError(t, protojson.Unmarshal(buffer.Bytes(), &answer))
	require.NoError(t, json.Unmarshal(answer.GetPayloads()[0].GetData(), &text))
	return text
}

// TestKeyOfJob: workers that encrypt with one key answer a job with the key that it came with.
func TestKeyOfJob(t *testing.T) {
	t.Parallel()
	theirs, other := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
	s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	defer stop(t, s)
	options := func(keys ...[]byte) client.Options {
		k, err := codec.New(keys...)
		require.NoError(t, err)
		o := client.Options{HostPort: s.Address(), Logger: quiet}
		k.Configure(&o, nil)
		return o
	}
	r := newRigWith(t, options(theirs, other), &flowtest.Activities{Hook: func(_ context.Context, name string, _ any) error {
		if name == workflows.ActivityReport {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("a secret trouble"))
		}
		return nil
	}}, "")
	defer r.close()
	for id, key := range map[string][]byte{"plain": nil, "other": other} {
		c, err := client.Dial(options(key))
		require.NoError(t, err)
		defer c.Close()
		run, err := workflows.Start(r.ctx, c, input(id))
		require.NoError(t, err)
		require.EqualError(t, workflows.Cause(run.Get(r.ctx, nil)), "a secret trouble")
		for events := c.GetWorkflowHistory(r.ctx, id, "", false, 0); events.HasNext(); {
			event, err := events.Next() // which fails for any payload of a key that c lacks
			require.NoError(t, err)
			require.False(t, key != nil && strings.Contains(event.String(), "secret trouble"), event)
		}
	}
}
