package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"log"
	"math"
	"net"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/devserver/lease"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/level"
)

func TestMain(m *testing.M) {
	llamatest.Serve()
	debug.SetGCPercent(400) // a server leaves much garbage in a small heap when it starts
	// Many tests wait for a server. The command line can say otherwise.
	if err := flag.Set("test.parallel", strconv.Itoa(runtime.GOMAXPROCS(0)+1)); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// result is what a command line printed and returned.
type result struct {
	code     int
	out, err string
}

// call runs a command line with only the environment env.
func call(t *testing.T, env map[string]string, args ...string) result {
	t.Helper()
	return callIn(t.Context(), env, args...)
}

// callIn does the same in a context that can end.
func callIn(ctx context.Context, env map[string]string, args ...string) result {
	var out, errs bytes.Buffer
	code := Run(ctx, Options{Args: args, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs,
		Getenv: func(k string) string { return env[k] }})
	return result{code, out.String(), errs.String()}
}

// dataEnv returns an environment with a fresh data folder.
func dataEnv(t *testing.T) map[string]string {
	return map[string]string{"PARETOPRESS_DATA": t.TempDir()}
}

// TestBadCalls checks the exit code of wrong calls, and that one line names the mistake.
func TestBadCalls(t *testing.T) {
	env := dataEnv(t)
	dir := t.TempDir()
	file := func(name, content string) string {
		p := filepath.Join(dir, name)
		if err := os.WriteFile(p, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return p
	}
	short := file("short.txt", "one line\n")
	unknownKey := file("job.yaml", "modle: builtin\n")
	badConfig := file("bad.config", "model.layers.99.mlp.down_proj: rtn-4b-g64\n")
	badLevel := file("level.config", "model.layers.0.mlp.down_proj: quux-4b\n")
	needsBank := file("gptq.config", "model.layers.0.mlp.down_proj: gptq-4b-g64\n")
	rtn := file("rtn.config", "model.layers.0.mlp.down_proj: rtn-3b-g64\n")
	notModel := file("model.gguf", "GGUF but not really")
	answers := file("prose.jsonl", "{\"title\": \"no instruction\"}\n")
	badRun := filepath.Join(dir, "norun")

	tests := []struct {
		args []string
		code int
		want string // in the message
	}{
		{[]string{"frobnicate"}, 2, "frobnicate"},
		{[]string{"bank", "lvels"}, 2, "did you mean levels"},
		{[]string{"bank", "survey", "--blocks", "0"}, 2, "--blocks"},
		{[]string{"bank", "survey", "--levels", "drop"}, 2, "--levels"},
		{[]string{"run", "--size", "2MB", "--bpw", "4"}, 2, "--size"},
		{[]string{"run", "--size", "2MB", "--target", "bpw=4"}, 2, "--target"},
		{[]string{"run", "--nonsense"}, 2, "nonsense"},
		{[]string{"run", "--space", "cosmos"}, 2, "--space"},
		{[]string{"run", "--target", "bpw=lots"}, 2, "--target"},
		{[]string{"run", "--space", "drop", "--target", "bpw=3"}, 2, "--target"},
		{[]string{"run", "--method", "guess"}, 2, "--method"},
		{[]string{"run", "--model", filepath.Join(dir, "none.gguf"), "--text", short}, 2, "none.gguf"},
		{[]string{"run", "--model", notModel}, 1, "model.gguf"},
		{[]string{"run", "-f", unknownKey}, 2, "modle"},
		{[]string{"run", "--resume", "--out", badRun}, 2, "norun"},
		{[]string{"run", "extra"}, 2, "extra"},
		{[]string{"run", "--schedule", "published"}, 2, "--schedule"},
		{[]string{"run", "--target", "bpw=1.5"}, 2, "from 2.0"},
		{[]string{"run", "--target", "size=1KB"}, 2, "--target"},
		{[]string{"run", "--text", short}, 1, "short.txt"},
		{[]string{"run", "--seq-len", "100000"}, 1, "--seq-len"},
		{[]string{"run", "--model", notModel, "--text", short}, 1, "model.gguf"},
		{[]string{"front", badRun}, 2, "norun"},
		{[]string{"front"}, 2, "front"},
		{[]string{"report"}, 2, "directories of runs"},
		{[]string{"report", "a", "b"}, 2, "--out"},
		{[]string{"jobs", "show", "x"}, 2, "neither a run directory nor the id"},
		{[]string{"jobs", "extend", "x"}, 2, "--tokens"},
		{[]string{"worker"}, 1, "no server"},
		{[]string{"worker", "--workers", "0"}, 2, "--workers"},
		{[]string{"worker", "--metrics", "127.0.0.1:nine"}, 2, "--metrics"},
		{[]string{"server", "--workers", "-1"}, 2, "--workers"},
		{[]string{"worker", "--address", closedPort(t)}, exitLater, "127.0.0.1"},
		{[]string{"model", "info", notModel}, 1, "model.gguf"},
		{[]string{"model", "info", dir}, 1, "config.json"},
		{[]string{"model", "tokens", "builtin"}, 2, "--text"},
		{[]string{"eval", "--model", notModel}, 2, "--text"},
		{[]string{"eval", "--model", "builtin", "--text", short}, 1, "short.txt"},
		{[]string{"eval", "--model", "builtin", "--text", filepath.Join(dir, "none.txt")}, 2, "none.txt"},
		{[]string{"eval", "--model", "builtin", "--task", filepath.Join(dir, "none.jsonl")}, 2, "none.jsonl"},
		{[]string{"eval", "--model", "builtin", "--task", short}, 1, "short.txt:1"},
		{[]string{"run", "--task", short}, 1, "short.txt:1"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--seq-len", "1"}, 2, "--seq-len"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--numerics", "sloppy"}, 2, "--numerics"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--seq-len", "2", "--config", badConfig}, 1, "bad.config:1"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--seq-len", "2", "--config", badLevel}, 1, "quux-4b"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--seq-len", "2", "--config", needsBank}, 1, "--bank"},
		{[]string{"export"}, 2, "--model"},
		{[]string{"export", "one"}, 2, "there is no run one"},
		{[]string{"export", badRun, "best", "--out", "x"}, 2, "norun"},
		{[]string{"export", badRun, "best", "--out", "x", "--config", rtn}, 2, "--config"},
		{[]string{"export", "--model", "builtin"}, 2, "--out"},
		{[]string{"export", "--model", "builtin", "--out", short}, 1, "short.txt exists already"},
		{[]string{"export", "--model", "builtin", "--out", "x", "--format", "onnx"}, 2, "--format"},
		{[]string{"export", "--model", "builtin", "--out", "x", "--dense", "f8"}, 2, "--dense"},
		{[]string{"export", "--model", "builtin", "--out", "x", "--bank", dir}, 2, "--bank"},
		{[]string{"export", "--model", "builtin", "--out", "x", "--max-seqs", "0"}, 2, "--max-seqs"},
		{[]string{"export", "--model", "builtin", "--out", filepath.Join(dir, "x.gguf"), "--config", rtn}, 1, "nearest"},
		{[]string{"run", "--heal", "some"}, 2, "--heal"},
		{[]string{"run", "--heal-steps", "5"}, 2, "--heal"},
		{[]string{"run", "--heal", "best", "--heal-method", "spiel-ag", "--heal-density", "2"}, 1, "--heal-density is 2, want 0 to 1"},
		{[]string{"run", "--heal", "best", "--heal-method", "guess"}, 1, "--heal-method: \"guess\""},
		{[]string{"finetune", "extra"}, 2, "extra"},
		{[]string{"finetune", "--method", "guess"}, 2, "guess"},
		{[]string{"finetune", "--density", "2"}, 2, "--density is 2, want 0 to 1"},
		{[]string{"finetune", "--method", "lora", "--rank", "-1"}, 2, "--rank is -1"},
		{[]string{"finetune", "--objective", "kl"}, 2, "--config"},
		{[]string{"finetune", "--objective", "kl", "--teacher", "builtin"}, 1, "--teacher to distill from another model"},
		{[]string{"finetune", "--text", answers}, 1, "--text: "},
		{[]string{"eval", "--text", answers}, 1, "--text: "},
		{[]string{"finetune", "--density", "0.1", "--params", "5"}, 2, "--params"},
		{[]string{"finetune", "--steps", "-1"}, 2, "--steps"},
		{[]string{"finetune", "--steps", "3", "--selection-accumulation-steps", "3"}, 2, "--selection-accumulation-steps is 3: a training of 3 steps never reselects"},
		{[]string{"finetune", "--objective", "mse"}, 2, "--objective"},
		{[]string{"finetune", "-f", unknownKey}, 2, "modle"},
		{[]string{"finetune", "--model", notModel}, 2, "--text"},
		{[]string{"finetune", "--model", notModel, "--text", short}, 1, "model.gguf"},
		{[]string{"finetune", "--text", filepath.Join(dir, "none.txt")}, 2, "none.txt"},
		{[]string{"finetune", "--text", short}, 1, "short.txt"},
		{[]string{"finetune", "--bank", dir}, 2, "--bank"},
		{[]string{"finetune", "--config", filepath.Join(dir, "none")}, 2, "none"},
		{[]string{"finetune", "--config", badConfig}, 1, "bad.config:1"},
		{[]string{"finetune", "--config", needsBank}, 1, "--bank"},
		{[]string{"finetune", "--resume", "--out", badRun}, 2, "norun"},
		{[]string{"finetune", "--resume", "--out", dir, "--steps", "5"}, 2, "--steps"},
		{[]string{"finetune", "--params", "10"}, 1, "leaves none"},
		{[]string{"eval", "--model", "builtin", "--text", short, "--seq-len", "2", "--delta", short}, 1, "short.txt"},
		{[]string{"export", "--model", "builtin", "--out", filepath.Join(dir, "y.gguf"), "--delta", filepath.Join(dir, "none")}, 1, "--delta"},
		{[]string{"bench", "--seconds", "0"}, 2, "--seconds"},
		{[]string{"bench", "--seconds", "NaN"}, 2, "--seconds"},
		{[]string{"bench", "--seq-len", "1"}, 2, "--seq-len"},
		{[]string{"bench", "search", "--methods", "nsga"}, 2, "--methods"},
		{[]string{"bench", "search", "--seeds", "0"}, 2, "--seeds"},
		{[]string{"bench", "--windows", "0"}, 2, "--windows"},
		{[]string{"bench", "--offspring", "-1"}, 2, "--offspring"},
		{[]string{"bench", "--text", filepath.Join(dir, "none.txt")}, 2, "none.txt"},
		{[]string{"bench", "--model", notModel}, 1, "model.gguf"},
		{[]string{"bank", "ls", badRun}, 1, "norun"},
		{[]string{"bank", "verify", badRun}, 1, "norun"},
	}
	for _, tt := range tests {
		t.Run(strings.ReplaceAll(strings.Join(tt.args, " "), dir, ""), func(t *testing.T) {
			r := call(t, env, tt.args...)
			if r.code != tt.code {
				t.Errorf("exit code %d, want %d", r.code, tt.code)
			}
			if !strings.Contains(r.err, tt.want) {
				t.Errorf("message %q does not name %q", r.err, tt.want)
			}
			if lines := strings.Count(r.err, "\n"); lines != 1 {
				t.Errorf("%d lines of message, want one: %q", lines, r.err)
			}
			if r.out != "" {
				t.Errorf("standard output: %q", r.out)
			}
		})
	}
}

// closedPort returns an address at which nothing listens.
func closedPort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// object calls a command with --json and decodes the one object that it prints.
func object(t *testing.T, env map[string]string, args ...string) map[string]any {
	t.Helper()
	r := call(t, env, append(args, "--json")...)
	if r.code != 0 {
		t.Fatalf("%v: exit code %d: %s", args, r.code, r.err)
	}
	var o map[string]any
	if err := json.Unmarshal([]byte(r.out), &o); err != nil {
		t.Fatalf("%v: %v in %q", args, err, r.out)
	}
	return o
}

// hasKeys checks the keys that scripts rely on.
func hasKeys(t *testing.T, o map[string]any, keys ...string) {
	t.Helper()
	for _, k := range keys {
		if _, ok := o[k]; !ok {
			t.Errorf("no key %q in %v", k, o)
		}
	}
}

func TestModelInfo(t *testing.T) {
	o := object(t, dataEnv(t), "model", "info", "builtin")
	hasKeys(t, o, "architecture", "parameters", "bytes", "layers", "digest")
	if o["architecture"] != "llama" || o["layers"].(float64) < 6 {
		t.Errorf("builtin model is %v", o)
	}
}

func TestModelTokens(t *testing.T) {
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("a few words"), 0o644); err != nil {
		t.Fatal(err)
	}
	o := object(t, dataEnv(t), "model", "tokens", "builtin", "--text", text)
	if ids, ok := o["ids"].([]any); !ok || len(ids) == 0 {
		t.Errorf("no ids in %v", o)
	}
}

// builtinText writes text of the builtin model's generator to a file.
func builtinText(t *testing.T, bytes int) string {
	t.Helper()
	text := filepath.Join(t.TempDir(), "text.txt")
	if err := os.WriteFile(text, builtin.Text(99, bytes), 0o644); err != nil {
		t.Fatal(err)
	}
	return text
}

func TestEvalContract(t *testing.T) {
	text := builtinText(t, 8000)
	env := dataEnv(t)
	args := []string{"eval", "--model", "builtin", "--text", text, "--seq-len", "128", "--max-seqs", "4"}
	dense := object(t, env, args...)
	hasKeys(t, dense, "tokens", "nll", "ppl", "nll_stderr", "seconds", "tokens_per_s", "peak_rss_bytes", "kernel")
	if dense["tokens"].(float64) != 4*127 {
		t.Errorf("%v tokens, want 4 windows of 127 predictions", dense["tokens"])
	}
	config := filepath.Join(t.TempDir(), "config")
	lines := "# two parts\nmodel.layers.0.mlp.down_proj: rtn-3b-g64\nmodel.layers.4.self_attn: drop\nmodel.layers.2.mlp.up_proj: magnitude-0.50\n"
	if err := os.WriteFile(config, []byte(lines), 0o644); err != nil {
		t.Fatal(err)
	}
	o := object(t, env, append(args, "--config", config)...)
	hasKeys(t, o, "kl", "bytes", "bits_per_weight")
	if kl := o["kl"].(float64); kl <= 0 || o["nll"].(float64) <= dense["nll"].(float64)-kl {
		t.Errorf("dense nll %v, compressed %v", dense["nll"], o)
	}
	if bits := o["bits_per_weight"].(float64); bits >= 16 || bits <= 3 {
		t.Errorf("%v bits per weight", bits)
	}
}

// TestEvalTask measures a task without a text. The model cannot know the answers.
func TestEvalTask(t *testing.T) {
	task, config := filepath.Join(t.TempDir(), "task.jsonl"), filepath.Join(t.TempDir(), "config")
	line := `{"question": "?", "choices": ["one", "two"], "answer": 0}` + "\n" + `{"question": "?", "choices": ["one", "two"], "answer": 1}` + "\n"
	for name, content := range map[string]string{task: strings.Repeat(line, 4), config: "model.layers.4.self_attn: drop\n"} {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"eval", "--model", "builtin", "--task", task, "--config", config}
	o := object(t, dataEnv(t), args...)
	hasKeys(t, o, "task", "dense_task", "bytes", "bits_per_weight")
	if _, ok := o["nll"]; ok {
		t.Errorf("%v has an NLL without a text", o)
	}
	score := o["task"].(map[string]any)
	hasKeys(t, score, "questions", "chance", "accuracy", "agreement")
	if accuracy := score["accuracy"].(map[string]any)["value"]; accuracy != 0.5 || score["questions"] != 8.0 {
		t.Errorf("%v", score)
	}
	if r := call(t, dataEnv(t), args...); !strings.Contains(r.out, "accuracy 0.500 ± 0.189 on 8 questions, 0.500 by chance") || !strings.Contains(r.err, ui.AtChance) {
		t.Errorf("%s%s", r.out, r.err)
	}
}

// TestBankLevels checks that the other commands accept every level in the table.
func TestBankLevels(t *testing.T) {
	r := call(t, nil, "bank", "levels", "--json")
	var all []map[string]any
	if err := json.Unmarshal([]byte(r.out), &all); err != nil || len(all) < 20 {
		t.Fatalf("%v in %q", err, r.out)
	}
	for _, o := range all {
		hasKeys(t, o, "level", "bits_per_weight", "needs", "loaded", "does")
		if _, err := level.Parse(o["level"].(string)); err != nil {
			t.Error(err)
		}
	}
	if r = call(t, nil, "bank", "levels"); r.code != 0 || !strings.Contains(r.out, "gptq-3b-g64") {
		t.Errorf("code %d: %s%s", r.code, r.out, r.err)
	}
}

func TestExportContract(t *testing.T) {
	config, out := filepath.Join(t.TempDir(), "config"), filepath.Join(t.TempDir(), "m.gguf")
	if err := os.WriteFile(config, []byte("model.layers.0.mlp.up_proj: q8_0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	o := object(t, dataEnv(t), "export", "--model", "builtin", "--config", config, "--format", "gguf", "--out", out, "--seq-len", "64", "--max-seqs", "1")
	hasKeys(t, o, "path", "bytes", "nll_check")
	if info, err := os.Stat(out); err != nil || float64(info.Size()) != o["bytes"].(float64) {
		t.Errorf("%v, %v", o, err)
	}
	hasKeys(t, o["nll_check"].(map[string]any), "evaluated", "exported", "relative", "tokens")
	info := object(t, dataEnv(t), "model", "info", out)
	hasKeys(t, info, "digest")
	if o["sha256"] != info["digest"] {
		t.Errorf("export reports the checksum %v, but the file has %v", o["sha256"], info["digest"])
	}
}

func TestDryRun(t *testing.T) {
	env := dataEnv(t)
	o := object(t, env, "run", "--dry-run", "--target", "bpw=3")
	hasKeys(t, o, "run", "folder", "job", "cost")
	cost := o["cost"].(map[string]any)
	seconds, nanoseconds := cost["seconds"].(map[string]any), cost["forecast"].(map[string]any)
	if s := seconds["levels"].(float64); s <= 0 || math.Abs(s*1e9-nanoseconds["levels"].(float64)) > 1 {
		t.Errorf("%v seconds, %v", seconds, nanoseconds)
	}
	if _, err := os.Stat(o["folder"].(string)); err == nil {
		t.Error("a dry run made the run folder")
	}
}

// TestJobFile checks that flags override the job file.
func TestJobFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(file, []byte("space: sparsity\ntarget: sparsity=0.5\nseed: 3\nbits: [3, 4]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	o := object(t, dataEnv(t), "run", "--dry-run", "-f", file, "--seed", "4")
	job := o["job"].(map[string]any)
	if job["space"] != "sparsity" || job["target"] != "sparsity=0.5" || job["seed"].(float64) != 4 {
		t.Errorf("job %v", job)
	}
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--port", "--ui-port"} {
		r := call(t, dataEnv(t), "server", flag, port)
		if r.code != 1 || !strings.Contains(r.err, port) {
			t.Errorf("%s %s: code %d, message %q", flag, port, r.code, r.err)
		}
	}
}

// TestInterruptedBeforeStart checks that a command that was interrupted at once exits with code
// 130.
func TestInterruptedBeforeStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := callIn(ctx, dataEnv(t), "eval", "--model", "builtin", "--text", builtinText(t, 4000), "--seq-len", "64")
	if r.code != 130 {
		t.Errorf("code %d, want 130: %s", r.code, r.err)
	}
}

// TestInterruptedInCall interrupts a command while it waits for an answer of a Temporal server,
// whose client reports that by an error of its own.
func TestInterruptedInCall(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(call); strings.HasSuffix(method, "/GetSystemInfo") {
			return call.SendMsg(&emptypb.Empty{}) // part of connecting
		}
		cancel()
		<-call.Context().Done()
		return call.Context().Err()
	}))
	go server.Serve(l)
	defer server.Stop()
	r := callIn(ctx, dataEnv(t), "jobs", "cancel", "some-run", "--address", l.Addr().String())
	if r.code != 130 || !strings.Contains(r.err, "interrupted") {
		t.Errorf("code %d, want 130: %s", r.code, r.err)
	}
}

// TestWorkerWaits starts a worker before its server.
func TestWorkerWaits(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	r := callIn(ctx, dataEnv(t), "worker", "--wait", "--address", closedPort(t))
	if strings.Count(r.err, "waiting for it") != 1 || r.code == exitFailed {
		t.Errorf("exit code %d: %s", r.code, r.err)
	}
}

// answering starts a Temporal server of version 1.16.2 that answers calls with the given errors,
// and others with nothing, and returns its address.
func answering(t *testing.T, errs map[string]error) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(call)
		if strings.HasSuffix(method, "/GetSystemInfo") {
			return call.SendMsg(&workflowservice.GetSystemInfoResponse{ServerVersion: "1.16.2"})
		}
		if err := errs[path.Base(method)]; err != nil {
			return err
		}
		return call.SendMsg(&emptypb.Empty{})
	}))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// TestServerErrors checks that one line says what a Temporal server lacks.
func TestServerErrors(t *testing.T) {
	for method, c := range map[string]struct {
		err  error
		want string
	}{
		"UpdateWorkflowExecution": {status.Error(codes.Unimplemented, "unknown method UpdateWorkflowExecution for service temporal.api.workflowservice.v1.WorkflowService"),
			"the Temporal server 1.16.2 at ADDRESS is too old for this: it does not support UpdateWorkflowExecution"},
		"DescribeNamespace": {serviceerror.NewNamespaceNotFound("models").(serviceerror.ServiceError).Status().Err(),
			"the Temporal server at ADDRESS has no namespace models: name another one with --namespace, or create it with: temporal operator namespace create --address ADDRESS --namespace models"},
	} {
		address := answering(t, map[string]error{method: c.err})
		r := call(t, dataEnv(t), "jobs", "pause", "some-run", "--address", address, "--namespace", "models")
		if want := strings.ReplaceAll(c.want, "ADDRESS", address); r.code != 1 || !strings.Contains(r.err, want) || strings.Count(r.err, "\n") != 1 {
			t.Errorf("%s: code %d, message %q, want %q", method, r.code, r.err, want)
		}
	}
}

// TestBegunWithStore: a command that fails before its run begins leaves a folder in which the same
// job can start, whether or not it has a store.
func TestBegunWithStore(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{jobdir.ID, jobdir.RunJob, jobdir.Store} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if begun, err := catalog.Run.Begun(dir); err != nil || begun {
		t.Errorf("begun %v, error %v", begun, err)
	}
}

// TestJobsWithoutAnswer lists jobs while the server of the data folder ends: what the folders say
// is enough for that.
func TestJobsWithoutAnswer(t *testing.T) {
	env := dataEnv(t)
	l, err := lease.Acquire(env["PARETOPRESS_DATA"])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Release() }()
	late := status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	for _, address := range []string{closedPort(t), answering(t, map[string]error{"ListWorkflowExecutions": late, "CountWorkflowExecutions": late})} {
		if err := l.Publish(lease.Info{Address: address, PID: 1}); err != nil {
			t.Fatal(err)
		}
		if r := call(t, env, "jobs", "list"); r.code != exitOK || !strings.Contains(r.err, "does not respond, so the job states were read from the run directories") {
			t.Errorf("%s: exit code %d: %s%s", address, r.code, r.out, r.err)
		}
	}
}
