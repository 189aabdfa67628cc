package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/internal/store/cloud"
	"github.com/paretopress/paretopress/internal/store/storetest"
)

// output is what a command prints while it runs.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// TestSecrets carries out a run as users of a cluster do, with a worker that shares nothing with it
// but the server and a bucket. None of the secrets that this takes may be in anything that is
// written.
func TestSecrets(t *testing.T) {
	var secrets []string
	secret := func(s string) string { secrets = append(secrets, s); return s }

	bucket := storetest.Bucket(t, nil)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret("the-secret-of-the-bucket"))

	data := t.TempDir()
	server, err := devserver.Start(devserver.Options{DataDir: data, UIPort: -1})
	require.NoError(t, err)
	stop := sync.OnceFunc(func() { _ = server.Stop(context.Background()) })
	t.Cleanup(stop)
	ca := newAuthority(t)
	cert, certFile, keyFile := ca.issue(-time.Hour, time.Hour)
	clients := x509.NewCertPool()
	clients.AddCert(ca.cert)
	apiKey := secret("the-secret-of-the-cluster")
	address := gateway(t, server.Address(), &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients}, apiKey)
	certPEM, err := os.ReadFile(certFile)
	require.NoError(t, err)
	keyPEM, err := os.ReadFile(keyFile)
	require.NoError(t, err)
	secret(strings.Split(string(keyPEM), "\n")[1])
	key := bytes.Repeat([]byte("Key!"), 8)
	secret(string(key))

	folders := []string{data}
	env := func() map[string]string { // of one machine
		e := map[string]string{
			"TEMPORAL_ADDRESS": address, "TEMPORAL_API_KEY": apiKey, "TEMPORAL_TLS_SERVER_CA_CERT_PATH": ca.file,
			"TEMPORAL_TLS_CLIENT_CERT_DATA": string(certPEM), "TEMPORAL_TLS_CLIENT_KEY_DATA": string(keyPEM),
			"PARETOPRESS_KEY": secret(hex.EncodeToString(key)), "PARETOPRESS_DATA": t.TempDir(),
			"PARETOPRESS_STORE": bucket,
		}
		folders = append(folders, e["PARETOPRESS_DATA"])
		return e
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var printed output
	ended, there := make(chan int, 1), env()
	go func() {
		ended <- Run(ctx, Options{Args: []string{"worker", "--metrics", "0"}, Stdin: strings.NewReader(""), Stdout: &printed, Stderr: &printed,
			Getenv: func(name string) string { return there[name] }})
	}()
	here := env()
	r := call(t, here, "run", "--space", "drop", "--method", "random", "--seq-len", "32", "--max-windows", "8", "--budget", "1000")
	require.Equal(t, exitOK, r.code, "%s\nthe worker: %s", r.err, &printed)

	page := regexp.MustCompile(`http://127\.0\.0\.1:\d+/metrics`).FindString(printed.String())
	ask, err := http.NewRequestWithContext(t.Context(), http.MethodGet, page, nil)
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(ask)
	require.NoError(t, err)
	defer func() { _ = answer.Body.Close() }()
	metrics, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	for _, want := range []string{
		`paretopress_evaluations_total\{result="scored"\} [1-9]`, `paretopress_activities_total\{activity="Evaluate",outcome="completed"\} [1-9]`,
		`temporal_long_request_total\{.*operation="PollActivityTaskQueue".*\} [1-9]`,
	} {
		require.True(t, regexp.MustCompile(want).Match(metrics), want)
	}

	shown := call(t, here, "jobs")
	cancel()
	require.Equal(t, exitInterrupted, <-ended)
	stop()

	look := func(where string, data []byte) {
		for _, s := range secrets {
			require.False(t, bytes.Contains(data, []byte(s)), "%s has %q", where, s)
		}
	}
	look("the output", []byte(r.out+r.err+shown.out+shown.err))
	look("the output of the worker", []byte(printed.String()))
	look("the metrics", metrics)
	files := 0
	for _, folder := range folders {
		require.NoError(t, filepath.WalkDir(folder, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			files++
			data, err := os.ReadFile(path)
			look(path, data)
			return err
		}))
	}
	require.Greater(t, files, 20)
	shared, err := store.Open(t.Context(), here["PARETOPRESS_STORE"], cloud.Dial)
	require.NoError(t, err)
	defer func() { _ = shared.Close() }()
	names, err := shared.List(t.Context(), "objects/")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		data, err := shared.Get(t.Context(), "objects/"+name)
		require.NoError(t, err)
		look(name, data)
	}
}
