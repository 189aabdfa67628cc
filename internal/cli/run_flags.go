package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// setTarget sets the flags of the job that --size and --bpw stand for.
func (rf runFlags) setTarget(flags *pflag.FlagSet) error {
	for _, name := range []string{"size", "memory"} {
		if f := flags.Lookup(name); f.Changed && strings.TrimSpace(f.Value.String()) == "" { // a variable that is not set
			return usagef("--%s: it is empty; want one like 4.5GB", name)
		}
	}
	target := ""
	switch {
	case flags.Changed("memory") && (rf.size != "" || rf.bpw != 0):
		return usagef("--memory, --size: give one of them; with --memory the weights get what cache and buffers leave")
	case rf.size != "" && rf.bpw != 0:
		return usagef("--size, --bpw: give one of them")
	case flags.Changed("bpw") && !(rf.bpw > 0):
		return usagef("--bpw: %v, want more than 0, such as 4.25", rf.bpw)
	case rf.size != "":
		target = "size=" + rf.size
	case rf.bpw != 0:
		target = fmt.Sprintf("bpw=%v", rf.bpw)
	default:
		return nil
	}
	name := "target"
	if strings.Contains(rf.size, ",") { // several files of one search
		name, target = "write", rf.size
		for _, size := range strings.Split(rf.size, ",") {
			if size = strings.TrimSpace(size); size != "" && strings.Trim(size, "0123456789.") == "" {
				return usagef("--size: %s has no unit; in a fraction write a point, as in 4.5GB", size)
			}
		}
	}
	if flags.Changed("target") || flags.Changed("write") {
		return usagef("--size and --bpw are the target of a run; leave out --target and --write")
	}
	if err := flags.Set(name, target); err != nil {
		return usageError{err}
	}
	if flags.Changed("deployable") { // a folder for another runtime
		return nil
	}
	if err := flags.Set("deployable", jobs.DeployableGGUF); err != nil {
		return usageError{err}
	}
	return nil
}

// likePreset matches what is meant as the name of a preset.
var likePreset = regexp.MustCompile(`^(UD-)?I?Q\d|^MXFP4`)

// sizePresets replaces the names of llama.cpp's presets in --size by the sizes of their files.
func (s *session) sizePresets(ctx context.Context, flags *pflag.FlagSet, rf *runFlags) error {
	sizes := strings.Split(rf.size, ",")
	for i, size := range sizes {
		name := strings.ToUpper(strings.TrimSpace(size))
		if !export.IsPreset(name) {
			if likePreset.MatchString(name) {
				return usagef("--size: llama.cpp has no preset %s; want one like Q4_K_M, or a size like 4.5GB", name)
			}
			continue
		}
		bytes, err := s.presetBytes(ctx, flags, *rf, name)
		if err != nil {
			return err
		}
		sizes[i] = atMost(bytes)
		s.say("size    %s, as a file in %s has", sizes[i], name)
	}
	rf.size = strings.Join(sizes, ",")
	return nil
}

// atMost returns a size as people write it, rounded down.
func atMost(bytes int64) string {
	if bytes >= 10_000_000_000 {
		return fmt.Sprintf("%.1fGB", math.Floor(float64(bytes)/1e8)/10)
	}
	if bytes >= 1_000_000_000 {
		return fmt.Sprintf("%.2fGB", math.Floor(float64(bytes)/1e7)/100)
	}
	if bytes < 1_000_000 {
		return fmt.Sprintf("%.1fkB", math.Floor(float64(bytes)/1e2)/10)
	}
	return fmt.Sprintf("%.2fMB", math.Floor(float64(bytes)/1e4)/100)
}

// rewordedError is an error with another message.
type rewordedError struct {
	error
	text string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.error }

var (
	// targetValue matches a target in a message, with its kind and its value.
	targetValue = regexp.MustCompile(`(?:--target: |--)?target "?(size|bpw)=([^" :,]*)"?`)
	// targetFlag matches the flags that --size and --bpw stand for.
	targetFlag = regexp.MustCompile(`--(?:target|write)\b`)
	otherValue = regexp.MustCompile(`not (?:size|bpw)=`)
)

// asTyped returns an error about the target of a run as one about --size or --bpw, if the user gave
// that and knows of no --target.
func (rf runFlags) asTyped(err error) error {
	name := ""
	switch {
	case err == nil:
		return nil
	case rf.size != "":
		name = "--size"
	case rf.bpw != 0:
		name = "--bpw"
	default:
		return err
	}
	text := targetValue.ReplaceAllString(err.Error(), "--$1 $2")
	text = otherValue.ReplaceAllString(targetFlag.ReplaceAllString(text, name), "not ")
	return rewordedError{err, strings.Replace(text, name+": search: "+name+" ", name+" ", 1)}
}

// presetBytes returns the size of the file that a preset makes of the job's model.
func (s *session) presetBytes(ctx context.Context, flags *pflag.FlagSet, rf runFlags, name string) (int64, error) {
	job, _, err := readGiven(flags, rf.file, jobFlags)
	if err != nil {
		return 0, err
	}
	var sizes []string             // of the run that is resumed
	if rf.resume && rf.out != "" { // a branch may have left the model of a run that has begun
		if folder, err := s.findKind(rf.out, runKind); err == nil {
			if old, err := jobs.ReadRun(folder); err == nil {
				job.Model = pinnedAs(old.Model, cmp.Or(job.Model, old.Model))
				sizes = append(old.Sizes, strings.TrimPrefix(old.Target, "size="))
			}
		}
	}
	job.SetDefaults()
	ck, err := s.openAny(ctx, job.Model)
	var u *undownloaded
	if errors.As(err, &u) {
		return forecast.PresetAhead(u.config, name), nil
	}
	if err != nil {
		return 0, err
	}
	if sizes != nil { // it may have begun before files had sampling settings
		if was, err := export.PresetBytes(ck.WithGeneration(model.Generation{}), name); err == nil && slices.Contains(sizes, atMost(was)) {
			return was, nil
		}
	}
	return export.PresetBytes(ck, name)
}
