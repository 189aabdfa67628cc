package paretopress

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
)

// fieldNames maps command-line flags, which the internal packages name in their messages, to the
// fields of a call.
type fieldNames map[string]string

var (
	optionFields = fieldNames{
		"out": "Options.Out", "data": "Options.Data", "threads": "Options.Threads", "max-memory": "Options.MaxMemory",
	}
	evaluationFields = fieldNames{"model": "Evaluation.Model", "teacher": "Evaluation.Teacher", "text": "Evaluation.Text"}
	checkingFields   = fieldNames{
		"teacher": "Checking.Original", "prompts": "Checking.Prompts",
		"max-tokens": "Checking.MaxTokens", "max-kl": "Checking.MaxKL",
	}
)

// fieldNames returns the names under which the job's settings were given.
func (j Job) fieldNames() fieldNames {
	names := fieldNames{
		"model": "Job.Model", "size": "Job.Size", "text": "Job.Text", "quick": "Job.Quick", "time": "Job.Time",
		"no-check": "Job.NoCheck", "force": "Job.Force", "deployable": "Job.Runtime", "memory": "Job.Memory",
		"context": "Job.ContextLength", "seed": "Job.Seed",
		"languages": "Job.Languages", "vocabulary-from": "Job.VocabularyFrom",
	}
	if len(j.Sizes) > 0 {
		names["size"] = "Job.Sizes"
	}
	if len(j.Texts) > 0 {
		names["text"] = "Job.Texts"
	}
	typed := j.typedSettings()
	for key := range j.Settings {
		if typed[key] == "" {
			names[key] = settingsField(key)
		}
	}
	return names
}

func settingsField(key string) string { return fmt.Sprintf("Job.Settings[%q]", key) }

// of returns the field for a flag, or "" if there is none.
func (n fieldNames) of(flag string) string {
	if flag == "resume" { // Every call resumes, so such an error is about the run that it found.
		flag = "out"
	}
	name := cmp.Or(n[flag], optionFields[flag])
	if hasJob := n["size"] != ""; name == "" && hasJob && resolve.HasKey[jobs.Run](flag) {
		return settingsField(flag)
	}
	return name
}

// commandOrFlag matches a suggested command up to the end of its clause, or a single flag.
var commandOrFlag = regexp.MustCompile(
	`(?:paretopress [a-z]+ |llama-[a-z]+ -| --resume\b)[^;,]*|(?:^|[ (])--[a-z][a-z_-]*`)

// translate replaces the flags in a message with fields. Suggested commands keep their flags.
func (n fieldNames) translate(message string) string {
	return commandOrFlag.ReplaceAllStringFunc(message, func(match string) string {
		before, flag, _ := strings.Cut(match, "--")
		if len(before) > 1 || match == " --resume" || n.of(flag) == "" {
			return match
		}
		return before + n.of(flag)
	})
}

// logHandler passes the lines that the command would print to a caller's logger. It derives the
// level from the label at the start of a line. The lines have no attributes.
type logHandler struct {
	slog.Handler
	names fieldNames
}

// Enabled is always true, because only Handle knows the level.
func (logHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h logHandler) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "warning") {
		r.Level = slog.LevelWarn
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	r.Message = h.names.translate(r.Message)
	return h.Handler.Handle(ctx, r)
}
