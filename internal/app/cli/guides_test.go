package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

var allGuides = flag.Bool("all-guides", false, "run the commands of every guide, which takes minutes")

// mainPages are the pages whose commands CI has the time to run.
var mainPages = []string{"README.md", "tutorial.md", "memory.md", "mlx.md", "resuming.md"}

// placeholder matches an argument with a part that the reader has to fill in.
var placeholder = regexp.MustCompile(`(^|[:=])[A-Z]{2,}`)

// TestGuides runs the commands of each page in order, in a directory of its own, scaled down to the
// built-in model. Commands with placeholders need a cluster, an account or the reader's files, so
// only TestDocumentedCommands checks them.
func TestGuides(t *testing.T) {
	modeltest.Slow(t)
	top, err := filepath.Abs(filepath.Join("..", "..", ".."))
	require.NoError(t, err)
	pages, err := filepath.Glob(filepath.Join(top, "docs", "guides", "*.md"))
	require.NoError(t, err)
	banks, ran := t.TempDir(), 0
	for _, path := range append(pages, filepath.Join(top, "README.md")) {
		if !*allGuides && !slices.Contains(mainPages, filepath.Base(path)) {
			continue
		}
		t.Run(filepath.Base(path), func(t *testing.T) {
			page, err := os.ReadFile(path)
			require.NoError(t, err)
			env := dataEnv(t)
			t.Chdir(t.TempDir())
			writeReadersFiles(t, env)
			for _, args := range documented(string(page), "paretopress") {
				// Timing the device needs llama.cpp, and takes a minute whatever the model is.
				timesDevice := args[0] == "bench" && slices.Contains(args, "--types") || slices.Contains(args, "--speed")
				if timesDevice || slices.ContainsFunc(args, placeholder.MatchString) {
					continue
				}
				args = scaledDown(args, banks)
				r := call(t, env, args...)
				require.Zero(t, r.code, "paretopress %s\n%s", strings.Join(args, " "), r.err)
				ran++
			}
		})
	}
	require.Positive(t, ran, "no commands were found")
	t.Logf("%d commands ran", ran)
}

// writeReadersFiles creates the files that the guides expect their reader to have.
func writeReadersFiles(t *testing.T, env map[string]string) {
	t.Helper()
	require.NoError(t, os.Rename(builtinText(t, 20_000), "corpus.txt"))
	var chats []byte
	for i := range 32 {
		chats = fmt.Appendf(chats, `{"prompt": "What follows %d?", "completion": "%d"}`+"\n", i, i+1)
	}
	require.NoError(t, os.WriteFile("chats.jsonl", chats, 0o644))
	object(t, env, "export", "builtin", "--out", "model.gguf", "--seq-len", "16", "--max-seqs", "1")
}

// smallValues replace the values of flags that a page gives.
var smallValues = map[string]string{
	"--memory": "4MB", "--context": "128", "--steps": "2", "--budget": "2000", "--seeds": "1", "--max-seqs": "1",
	"--evaluator": "engine",
}

var fileSize = regexp.MustCompile(`[\d.]+[MG]B$`)

// scaledDown returns a command for the built-in model, with little text to work on.
func scaledDown(args []string, banks string) []string {
	hasModel := slices.Contains(args, "model.gguf") || slices.Contains(args, "sorted")
	for i := 1; i < len(args); i++ {
		switch small, ok := smallValues[args[i-1]]; {
		case ok:
			args[i] = small
		case strings.HasPrefix(args[i], "hf:"):
			args[i], hasModel = "builtin", true
		default:
			args[i] = fileSize.ReplaceAllString(args[i], "2.6MB")
		}
	}
	const short = "--seq-len 32 --max-windows 16"
	var more string
	switch {
	case args[0] == "run" && hasModel:
		args = append(args, "--bank", banks)
		more = short + " --budget 2000"
		if slices.Contains(args, "--heal") {
			more += " --heal-steps 2"
		}
	case args[0] == "nas" && hasModel:
		more = short + " --budget 2000 --steps 2"
	case args[0] == "finetune", args[0] == "bench":
		more = short
	case args[0] == "publish":
		more = "--seq-len 32 --calibration-tokens 256 --max-seqs 2"
	case args[0] == "check":
		more = "--max-tokens 4 --context 0"
	}
	return append(args, strings.Fields(more)...)
}
