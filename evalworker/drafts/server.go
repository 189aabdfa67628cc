package drafts

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/llama"
)

const (
	program  = "llama-server"
	loopback = "127.0.0.1"
	// draftLength is the number of tokens in a draft. Later ones are accepted less often, and the
	// default differs between releases, so it is always given.
	draftLength = 3
	pollEvery   = 50 * time.Millisecond
)

// find returns the path of the server beside the libraries, or else on PATH.
func find(o Options) (string, error) {
	getenv := o.Getenv
	if getenv == nil {
		getenv = os.Getenv
	}
	folders, err := llama.Find(o.Folder, getenv)
	if err != nil && !errors.Is(err, llama.ErrNotFound) { // a folder that the user named is wrong
		return "", err
	}
	var places []string
	for _, dir := range folders {
		if dir, err = filepath.Abs(dir); err != nil { // or the folder "." would mean PATH
			return "", err
		}
		places = append(places, filepath.Join(dir, program), filepath.Join(dir, "..", "bin", program))
	}
	for _, place := range append(places, program) {
		if path, err := exec.LookPath(place); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w: there is no %s beside llama.cpp's libraries or on PATH", ErrUnavailable, program)
}

// server is a running llama-server.
type server struct {
	cmd    *exec.Cmd
	url    string
	key    string // without which it answers nobody else on this machine
	client *http.Client
	exited chan struct{}
	log    logTail // to be read once exited is closed
}

// start starts a server with room for a number of tokens, and waits until it has loaded a file.
func start(ctx context.Context, o Options, path string, room int) (*server, error) {
	binary, err := find(o)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(path); err != nil {
		return nil, fmt.Errorf("drafts: %w", err)
	}
	if err := checkSystemFile(); err != nil {
		return nil, err
	}
	empty, err := os.MkdirTemp("", "paretopress-drafts-")
	if err != nil {
		return nil, fmt.Errorf("drafts: %w", err)
	}
	defer func() { _ = durable.RemoveAll(empty) }() // the server reads its settings before it loads
	port, err := freePort()
	if err != nil {
		return nil, fmt.Errorf("drafts: %w", err)
	}
	// A least probability of 0 has the head draft also where it is unsure, as a damaged one is.
	args := []string{"--model", path, "--host", loopback, "--port", port, "--ctx-size", strconv.Itoa(room), "--parallel", "1", "--no-warmup",
		"--spec-type", "draft-mtp", "--spec-draft-n-max", strconv.Itoa(draftLength), "--spec-draft-p-min", "0"}
	if o.Threads > 0 {
		args = append(args, "--threads", strconv.Itoa(o.Threads))
	}
	s := &server{
		cmd: exec.CommandContext(ctx, binary, args...), url: "http://" + net.JoinHostPort(loopback, port), key: rand.Text(),
		client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, // and without a proxy
		exited: make(chan struct{}),
	}
	s.cmd.Env = append(environment(empty), "LLAMA_API_KEY="+s.key, "GGML_NO_BACKTRACE=1")
	s.cmd.Stdout, s.cmd.Stderr = &s.log, &s.log
	s.cmd.WaitDelay = time.Second // a child of the server may keep its output open
	if err := command.StartBound(s.cmd); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	go func() {
		_ = s.cmd.Wait() // lastWords says why it ended
		close(s.exited)
	}()
	for !s.ready(ctx) {
		select {
		case <-s.exited: // also because ctx is done
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, fmt.Errorf("%w: %s does not load %s for drafting: %s", ErrUnavailable, binary, path, s.lastWords())
		case <-time.After(pollEvery):
		}
	}
	return s, nil
}

// freePort returns a loopback port that was free a moment ago.
func freePort() (string, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(loopback, "0"))
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	return port, errors.Join(err, l.Close())
}

// stop ends the server and waits for that. It has nothing to save.
func (s *server) stop() {
	_ = s.cmd.Process.Kill() // fails if it has ended already
	<-s.exited
}

// ready reports whether the server has loaded its model.
func (s *server) ready(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := s.call(ctx, http.MethodGet, "/health", nil)
	return err == nil
}

// complete has the server continue a prompt greedily.
func (s *server) complete(ctx context.Context, prompt []int32, tokens int) (Acceptance, error) {
	request, err := json.Marshal(map[string]any{"prompt": prompt, "n_predict": tokens, "temperature": 0, "top_k": 1, "cache_prompt": false,
		"stream": true, "timings_per_token": true})
	if err != nil {
		return Acceptance{}, err
	}
	data, err := s.call(ctx, http.MethodPost, "/completion", request)
	if err != nil {
		select {
		case <-s.exited:
			err = fmt.Errorf("%s ended: %s", program, s.lastWords())
		case <-time.After(4 * pollEvery): // its connections close before its end is known
		}
		return Acceptance{}, err
	}
	return lastCounts(data)
}

// lastCounts returns the last counts in a stream of server-sent events. The server gives up on an
// answer that is not UTF-8, as one can be that is cut within a character; only a stream has the
// counts until then.
func lastCounts(stream []byte) (a Acceptance, err error) {
	for line := range bytes.Lines(stream) {
		data, ok := bytes.CutPrefix(line, []byte("data: "))
		if !ok {
			continue
		}
		var event struct {
			Stop    bool
			Error   *struct{ Message string }
			Timings struct {
				Drafted  int `json:"draft_n"` // both are left out until something is drafted
				Accepted int `json:"draft_n_accepted"`
			}
		}
		if err := json.Unmarshal(data, &event); err != nil {
			return a, fmt.Errorf("the answer of %s: %w", program, err)
		}
		if event.Timings.Drafted > 0 {
			a = Acceptance(event.Timings)
		}
		switch {
		case event.Stop, event.Error != nil && strings.HasPrefix(event.Error.Message, "Failed to parse"):
			return a, nil
		case event.Error != nil:
			return a, fmt.Errorf("%s answers %.200q", program, event.Error.Message)
		}
	}
	return a, fmt.Errorf("the answer of %s has no end", program)
}

// call returns the body of the server's answer to a request. Any status but 200 is an error.
func (s *server) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+s.key)
	request.Header.Set("Content-Type", "application/json")
	response, err := s.client.Do(request)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s: %.200s", program, response.Status, strings.Join(strings.Fields(string(data)), " "))
	}
	return data, err
}

// lastWords says in a line why a server has ended: by the first line at the end of its log that
// speaks of a failure, since later ones only repeat it, or else by its exit status.
func (s *server) lastWords() string {
	for line := range strings.Lines(string(s.log)) {
		lower := strings.ToLower(line)
		if strings.Contains(lower, "error") || strings.Contains(lower, "failed") {
			return strings.TrimSpace(line)
		}
	}
	return s.cmd.ProcessState.String()
}

// logTail keeps the last bytes that are written to it.
type logTail []byte

const logBytes = 4096

// Write implements [io.Writer].
func (t *logTail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-logBytes):]
	return len(p), nil
}
