package answers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/fitness"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/plaintext"
)

const (
	placeholder  = "{answers}" // stands for a JSONL file of [Exchange] records
	defaultLimit = 10 * time.Minute
	commandBatch = 20_000 // The scores of so many answers fit into the output that is kept.
)

// TryCommand runs a fitness command on three training examples with their own answers, so that a
// broken command is found before any training.
func TryCommand(ctx context.Context, line string, set *examples.Set) error {
	var exchanges []Exchange
	for _, e := range set.Training {
		if e.Answer != "" && len(exchanges) < 3 {
			exchanges = append(exchanges, Exchange{Prompt: e.Prompt(), Expected: e.Answer, Answer: e.Answer})
		}
	}
	_, err := scoreByCommand(ctx, exchanges, Options{Command: line})
	return err
}

// scoreByCommand returns the fitness command's score for each exchange.
func scoreByCommand(ctx context.Context, exchanges []Exchange, o Options) (scores []float64, err error) {
	args, err := command.Split(o.Command)
	if err != nil {
		return nil, fault.Job("--fitness-command: %w", err)
	}
	if !strings.Contains(o.Command, placeholder) {
		return nil, fault.Job("--fitness-command: %q is not told which answers to score: add %s for their JSONL file",
			o.Command, placeholder)
	}
	dir, err := os.MkdirTemp("", "paretopress-answers-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = durable.RemoveAll(dir) }()
	path := filepath.Join(dir, "answers.jsonl")
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], placeholder, path)
	}
	for batch := range slices.Chunk(exchanges, commandBatch) {
		if err := writeExchanges(path, batch); err != nil {
			return nil, err
		}
		more, err := runCommand(ctx, args, cmp.Or(o.Limit, defaultLimit), len(batch))
		if err != nil {
			return nil, cmp.Or(ctx.Err(), fault.Mark(fitness.ErrCommand, fault.Job("--fitness-command: %w", err)))
		}
		scores = append(scores, more...)
	}
	return scores, nil
}

func writeExchanges(path string, exchanges []Exchange) error {
	var data bytes.Buffer
	lines := json.NewEncoder(&data)
	lines.SetEscapeHTML(false)
	for _, e := range exchanges {
		if err := lines.Encode(e); err != nil {
			return err
		}
	}
	return os.WriteFile(path, data.Bytes(), 0o600)
}

// runCommand runs a command that has to print n scores.
func runCommand(ctx context.Context, args []string, limit time.Duration, n int) ([]float64, error) {
	out, err := command.Output(ctx, args, limit)
	if err != nil {
		return nil, err
	}
	scores, err := parseScores(out, n)
	if err != nil {
		return nil, fmt.Errorf("%s %w", args[0], err)
	}
	return scores, nil
}

// parseScores reads n scores, each on a line of its own. Other lines are taken for log messages.
func parseScores(out []byte, n int) (scores []float64, _ error) {
	if decoded, err := plaintext.Decode(out); err == nil {
		out = decoded
	}
	truth := map[string]string{"true": "1", "false": "0"}
	for line := range strings.Lines(string(out)) {
		line = strings.TrimSpace(line)
		score, err := strconv.ParseFloat(cmp.Or(truth[strings.ToLower(line)], line), 64)
		if err != nil {
			continue
		}
		if math.IsNaN(score) || score < 0 || score > 1 {
			return nil, fmt.Errorf("printed %.40s for answer %d, want a score from 0 to 1", line, len(scores)+1)
		}
		scores = append(scores, score)
	}
	if len(scores) != n {
		return nil, fmt.Errorf("printed %d scores for %d answers, and its last line was %.80q; "+
			"print one line for each answer, with only a number from 0 to 1", len(scores), n, command.LastLine(out))
	}
	return scores, nil
}
