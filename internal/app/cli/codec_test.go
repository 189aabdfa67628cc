package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	commonpb "go.temporal.io/api/common/v1"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/paretopress/paretopress/internal/app/codec"
)

// TestCodec asks the codec server as the Temporal UI of a cluster does.
func TestCodec(t *testing.T) {
	const page = "https://temporal.example.com"
	env := map[string]string{"PARETOPRESS_KEY": strings.Repeat("5a", 32)}
	for _, wrong := range []struct {
		env  map[string]string
		args string
		want string
	}{
		{nil, "codec --ui " + page, "PARETOPRESS_KEY"},
		{env, "codec", "--ui"},
		{env, "codec --ui temporal", "--ui"},
		{env, "codec --listen 127.0.0.1:port --ui " + page, "--listen"},
		{map[string]string{"PARETOPRESS_KEY": "password"}, "codec --ui " + page, "PARETOPRESS_KEY: key 1 is not 32 bytes"},
		{map[string]string{"PARETOPRESS_KEY": "password", "PARETOPRESS_DATA": t.TempDir()}, "server --port 0 --ui-port 0", "PARETOPRESS_KEY: key 1 is not 32 bytes"},
	} {
		if r := call(t, wrong.env, strings.Fields(wrong.args)...); r.code != exitUsage || !strings.Contains(r.err, wrong.want) || strings.Contains(r.err, "password") {
			t.Errorf("%s: %d %s", wrong.args, r.code, r.err)
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	out, printed := io.Pipe()
	code := make(chan int, 1)
	go func() {
		code <- Run(ctx, Options{Args: []string{"codec", "--ui", page + "/namespaces", "--listen", "0", "--json"}, Stdin: strings.NewReader(""), Stdout: printed, Stderr: io.Discard,
			Getenv: func(name string) string { return env[name] }})
	}()
	var result struct{ Endpoint string }
	require.NoError(t, json.NewDecoder(out).Decode(&result))
	require.True(t, strings.HasPrefix(result.Endpoint, "http://127.0.0.1:"), result.Endpoint)

	keys, err := codec.Parse(env["PARETOPRESS_KEY"])
	require.NoError(t, err)
	plain := &commonpb.Payload{Data: []byte("text")}
	secret, err := keys.Encode([]*commonpb.Payload{plain})
	require.NoError(t, err)
	question, err := protojson.Marshal(&commonpb.Payloads{Payloads: secret})
	require.NoError(t, err)
	ask, err := http.NewRequestWithContext(ctx, http.MethodPost, result.Endpoint+"/decode", bytes.NewReader(question))
	require.NoError(t, err)
	ask.Header.Set("Origin", page)
	answer, err := http.DefaultClient.Do(ask)
	require.NoError(t, err)
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	var got commonpb.Payloads
	require.NoError(t, protojson.Unmarshal(body, &got), string(body))
	require.Equal(t, "text", string(got.GetPayloads()[0].GetData()))

	stop()
	select {
	case c := <-code:
		require.Equal(t, exitInterrupted, c)
	case <-time.After(10 * time.Second):
		t.Fatal("it goes on")
	}
}
