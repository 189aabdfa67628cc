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

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// completeSize turns the size of a request into a setting of its job, and from then on tells of a
// model before its weights are downloaded.
func (s *session) completeSize(ctx context.Context, r *runRequest) error {
	if err := s.takeNamed(r); err != nil {
		return err
	}
	s.before = func(l *hub.Lacking) error { return s.lookAhead(*r, l) }
	if err := s.sizePresets(ctx, r); err != nil {
		return err
	}
	return r.setTarget()
}

// setTarget gives the job the settings that size and bpw stand for.
func (r *runRequest) setTarget() error {
	key, sizes := cmp.Or(r.sizeKey, "size"), strings.Split(r.size, ",")
	switch {
	case r.size == "" && r.bpw == 0:
		return nil
	case r.types("memory"):
		return fault.Usage("--memory, --size: give one of them; with --memory the weights get what cache and buffers leave")
	case r.size != "" && r.bpw != 0:
		return fault.Usage("--size, --bpw: give one of them")
	case r.types("target", "write"):
		return fault.Usage("--size and --bpw are the target of a run; leave out --target and --write")
	}
	r.job.Target, r.job.Sizes = "", nil // a file's
	switch {
	case r.bpw != 0:
		key, sizes, r.job.Target = "bpw", nil, fmt.Sprintf("bpw=%v", r.bpw)
		if _, err := search.ParseTarget(r.job.Target); err != nil {
			return fault.BadSetting(key, "%v is not between 0.001 and 64", r.bpw)
		}
		r.give("target")
	case len(sizes) > 1: // several files of one search
		r.job.Sizes = sizes
		r.give("write")
	default:
		r.job.Target = "size=" + r.size
		r.give("target")
	}
	for _, size := range sizes {
		if size = strings.TrimSpace(size); len(sizes) > 1 && size != "" && strings.Trim(size, "0123456789.") == "" {
			return fault.BadSetting(key, "%s has no unit; in a fraction write a point, as in 4.5GB", size)
		}
		if bytes, err := jobs.ParseSize(size); err != nil {
			return fault.BadSetting(key, "%w", err)
		} else if bytes < 1 {
			return fault.BadSetting(key, "%s is too small for any file", size)
		}
	}
	if !slices.Contains(r.given, "deployable") { // otherwise a folder for another runtime
		r.job.Deployable = jobs.DeployableGGUF
		r.give("deployable")
	}
	r.aliases = map[string]string{"target": key, "write": key}
	return nil
}

// likePreset matches what is meant as the name of a preset.
var likePreset = regexp.MustCompile(`^(UD-)?I?Q\d|^MXFP4`)

// sizePresets replaces the names of llama.cpp's presets in --size by the sizes of their files.
func (s *session) sizePresets(ctx context.Context, r *runRequest) error {
	sizes := strings.Split(r.size, ",")
	for i, size := range sizes {
		name := strings.ToUpper(strings.TrimSpace(size))
		if !export.IsPreset(name) {
			if likePreset.MatchString(name) {
				return fault.BadSetting("size", "llama.cpp has no preset %s; want one like Q4_K_M, or a size like 4.5GB", name)
			}
			continue
		}
		bytes, err := s.presetBytes(ctx, *r, name)
		if err != nil {
			return err
		}
		sizes[i] = atMost(bytes)
		s.say("size    %s, as a file in %s has", sizes[i], name)
	}
	r.size = strings.Join(sizes, ",")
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

// asTyped returns an error about the target of a run as one about the size or the bits that the
// user gave, who knows of no target.
func (r runRequest) asTyped(err error) error {
	typed := fault.SettingError{Key: r.aliases["target"]}
	var setting *fault.SettingError
	var target *search.TargetError
	switch {
	case typed.Key == "":
		return err
	case errors.As(err, &target):
		typed.Value, typed.Err = target.Target, target.Err
	case errors.As(err, &setting) && r.aliases[setting.Key] != "":
		typed.Value, typed.Err = setting.Value, setting.Err
	default:
		return err
	}
	_, typed.Value = r.alias("target", typed.Value)
	return fault.AsUsage(&typed)
}

// presetBytes returns the size of the file that a preset makes of the job's model.
func (s *session) presetBytes(ctx context.Context, r runRequest, name string) (int64, error) {
	job, err := r.checked(s.home())
	if err != nil {
		return 0, err
	}
	var sizes []string           // of the run that is resumed
	if r.resume && r.out != "" { // a branch may have left the model of a run that has begun
		if folder, err := s.findKind(r.out, runKind); err == nil {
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
