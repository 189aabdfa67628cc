package speed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// commandLimit is the longest that a speed command may take.
const commandLimit = 10 * time.Minute

// command writes candidates as GGUF files in dir, which the command measures.
func (s Search) command(ctx context.Context, dir string) loadTimer {
	return func(name string, c search.Candidate) (timer, error) {
		v, err := s.variant(c)
		if err != nil {
			return nil, err
		}
		path := filepath.Join(dir, name+".gguf")
		if err := durable.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("speed: %w", err)
		}
		if err := durable.CheckSpace(path, s.Space.Bytes(c)); err != nil {
			return nil, fmt.Errorf("speed: --speed-command: %w", err)
		}
		progress := func(int64, int64) error { return ctx.Err() }
		if _, err := export.GGUF(path, s.Slot.Checkpoint, v, export.GGUFOptions{Progress: progress}); err != nil {
			return nil, fault.Mark(fault.ErrJob, err)
		}
		return func() (objective.Times, error) { return runSpeedCommand(ctx, s.Command, path, commandLimit) }, nil
	}
}

// CheckCommand returns an error if this machine lacks the program or the script of a speed command,
// which may be empty.
func CheckCommand(line string) error {
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil
	}
	if err := command.Find(words); err != nil {
		return fault.BadSetting("speed-command", "%w; install it or correct its path", err)
	}
	return nil
}

// runSpeedCommand runs a command on a GGUF file and returns the times that it prints: see
// [parseTimes]. The command is split at spaces; the path of the file takes the place of {}, or
// follows.
func runSpeedCommand(ctx context.Context, line, path string, limit time.Duration) (objective.Times, error) {
	if !strings.Contains(line, "{}") {
		line += " {}"
	}
	args := strings.Fields(line)
	for i, a := range args {
		args[i] = strings.ReplaceAll(a, "{}", path)
	}
	out, err := command.Output(ctx, args, limit)
	if err != nil {
		return objective.Times{}, cmp.Or(ctx.Err(), fault.Job("speed: --speed-command: %w", err))
	}
	t, ok := parseTimes(out)
	if !ok {
		return t, fault.Job("speed: --speed-command: %s printed %.80q last, want the tokens per second of a prompt and of generation, or llama-bench's JSON", args[0], command.LastLine(out))
	}
	return t, nil
}

// parseTimes reads what a speed command printed: the JSON of llama-bench -o json, whose shortest
// samples count, or a last line with two numbers, the tokens a second of a prompt and of
// generation.
func parseTimes(out []byte) (t objective.Times, ok bool) {
	var prompt, token float64 // nanoseconds
	var tests []struct {
		Prompt  int       `json:"n_prompt"`
		Gen     int       `json:"n_gen"`
		Samples []float64 `json:"samples_ns"`
	}
	if json.Unmarshal(out, &tests) == nil {
		for _, test := range tests {
			switch {
			case len(test.Samples) == 0:
			case test.Gen == 0 && test.Prompt > 0:
				prompt = slices.Min(test.Samples) / float64(test.Prompt)
			case test.Prompt == 0 && test.Gen > 0:
				token = slices.Min(test.Samples) / float64(test.Gen)
			}
		}
	} else if fields := strings.Fields(command.LastLine(out)); len(fields) == 2 {
		for i, ns := range []*float64{&prompt, &token} {
			rate, err := strconv.ParseFloat(fields[i], 64)
			if err != nil || !(rate > 0) {
				return t, false
			}
			*ns = 1e9 / rate
		}
	}
	t = objective.Times{Prefill: int64(math.Round(prompt)), Decode: int64(math.Round(token))}
	return t, t.Prefill > 0 && t.Decode > 0
}
