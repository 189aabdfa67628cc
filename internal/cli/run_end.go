package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/jobs"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/objective"
)

// printEnd prints what a user needs of a run with files, whose paths are absolute: each file, how close
// it is to the original, and the commands that start the last one.
func (s *session) printEnd(p plan, f front.Front) {
	checks, _ := results.ReadChecks(p.folder) // without them, the lines say how to get them
	for _, file := range f.Files {
		m, err := f.Lookup(file.ID)
		if err != nil {
			continue
		}
		s.printf("file    %s  %s\n", file.Path, megabytes(m.Bytes))
		var says []string
		if m.HeldOut != nil {
			says = append(says, fmt.Sprintf("%s (KL %s)", objective.Closeness(m.HeldOut.KL.Value), small(m.HeldOut.KL.Value)))
		}
		c, checked := checks[file.ID]
		if at := slices.IndexFunc(c.Lines, func(line [2]string) bool { return line[0] == check.LabelKL }); at >= 0 && m.HeldOut == nil {
			says = append(says, "KL "+c.Lines[at][1])
		}
		if m.HeldOut != nil && strings.HasPrefix(c.Verdict, "is ") { // a second word on how close it is
			says = append(says, "on the text of the check it "+c.Verdict)
		} else if checked {
			says = append(says, "it "+c.Verdict)
		}
		s.printf("quality %s\n", cmp.Or(strings.Join(says, "; "), fmt.Sprintf("not measured yet: paretopress check %s%s", p.id, s.dataFlag())))
		for _, line := range c.Lines {
			if !c.Passed && line[0] == check.LabelProblem {
				s.printf("problem %s\n", line[1])
			}
		}
		s.printSpeed(p, f, file, m.Compressed)
	}
	for i, command := range startCommands(p.job, f) {
		s.printf("%-8s%s\n", []string{"start", ""}[min(i, 1)], command)
	}
}

// notInOllamaName matches what Ollama does not take in the name of a model.
var notInOllamaName = regexp.MustCompile(`[^a-z0-9._-]+`)

// startCommands returns the commands that start the largest file of a run, each with its runtime.
func startCommands(job jobs.Run, f front.Front) []string {
	path := f.Files[len(f.Files)-1].Path
	word := jobs.ShellWord(path)
	switch job.Deployable {
	case jobs.DeployableVLLM:
		return []string{cmp.Or(startLine(f), "vllm serve "+word)}
	case jobs.DeployableTransformers:
		return []string{fmt.Sprintf("transformers.pipeline(\"text-generation\", %q)  # in Python", path)}
	}
	name := strings.Trim(notInOllamaName.ReplaceAllString(strings.ToLower(strings.TrimSuffix(filepath.Base(path), ".gguf")), "-"), "._-")
	return []string{
		cmp.Or(startLine(f), strings.TrimSpace("llama-server -m "+word+" "+f.Files[len(f.Files)-1].Split)),
		fmt.Sprintf("echo %s > Modelfile && ollama create %s  # Ollama", jobs.ShellWord(`FROM "`+path+`"`), cmp.Or(name, "model")),
		fmt.Sprintf("lms import --copy %s  # LM Studio", word),
	}
}

// engineChecksUpTo is the largest number of weights that the engine checks unasked. It takes some
// minutes for so many, and hours for billions.
const engineChecksUpTo = 500e6

// checkAfter checks the GGUF files of a run that has just ended, if its model has a chat template and
// that takes little time beside the run. The run has its result whatever becomes of the check.
func (s *session) checkAfter(ctx context.Context, p plan, f front.Front) {
	run := checkedRun{p.folder, p.job}
	checks, err := results.ReadChecks(p.folder)
	unchecked := slices.DeleteFunc(slices.Clone(f.Files), func(file front.File) bool { _, ok := checks[file.ID]; return ok })
	if err != nil || len(unchecked) == 0 || p.job.Deployable != jobs.DeployableGGUF || missingModel(p.job) != nil {
		return
	}
	ck, err := s.openAny(ctx, run.original())
	if err != nil {
		return
	}
	if v, err := ck.Vocabulary(); err != nil || v.ChatTemplate == "" {
		return
	}
	_, noLlama := library.Find(s.llamaFolder(), s.Getenv)
	if noLlama != nil && ck.Config().Parameters() > engineChecksUpTo || ck.FileBytes() > evaluator.MachineMemory()/4*3 {
		s.say("note    a check of the answers would take long here, and is left to: paretopress check %s%s", p.id, s.dataFlag())
		return
	}
	s.say("check   whether the file answers as the original does (--no-check leaves this out)")
	var paths []string
	for _, file := range unchecked {
		paths = append(paths, filepath.Join(p.folder, file.Path))
	}
	r, err := s.checkFiles(ctx, paths, checkFlags{teacher: run.original(), context: longContext})
	if err == nil {
		s.keepChecks(p.folder, r)
		for _, file := range r.Files {
			if !file.Ran() {
				s.say("warning the answers of %s were not checked: %s", file.Path, file.Problems[0].Text)
			}
		}
	} else if ctx.Err() == nil {
		s.say("warning the answers were not checked: %s", oneLine(err))
	}
}
