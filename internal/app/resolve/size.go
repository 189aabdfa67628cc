package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// CompleteSize turns the size of a request into a setting of its job, and from then on tells of a
// model before its weights are downloaded.
func (rs *Resolver) CompleteSize(ctx context.Context, r *RunRequest) error {
	if err := rs.takeNamed(r); err != nil {
		return err
	}
	if err := rs.checkWritable(*r); err != nil {
		return err
	}
	if err := r.Job.ValidateLanguages(); err != nil { // A preset makes the next step download the model.
		return err
	}
	rs.before = func(l *hub.Lacking) error { return rs.lookAhead(*r, l) }
	if err := rs.sizePresets(ctx, r); err != nil {
		return err
	}
	return r.setTarget()
}

// setTarget gives the job the settings that size and bpw stand for.
func (r *RunRequest) setTarget() error {
	key, sizes := cmp.Or(r.SizeKey, "size"), strings.Split(r.Size, ",")
	switch {
	case r.Size == "" && r.BPW == 0:
		return nil
	case r.types("memory"):
		return fault.Usage("--memory, --size: give only one of them; with --memory, " +
			"the weights get the memory left after the KV cache and buffers")
	case r.Size != "" && r.BPW != 0:
		return fault.Usage("--size, --bpw: give only one of them")
	case r.types("target", "write"):
		return fault.Usage("--size and --bpw already set the target of the run; omit --target and --write")
	}
	r.Job.Target, r.Job.Sizes = "", nil // a file's
	switch {
	case r.BPW != 0:
		key, sizes, r.Job.Target = "bpw", nil, fmt.Sprintf("bpw=%v", r.BPW)
		if _, err := search.ParseTarget(r.Job.Target); err != nil {
			return fault.BadSetting(key, "%v is not between 0.001 and 64", r.BPW)
		}
		r.Give("target")
	case len(sizes) > 1: // several files of one search
		r.Job.Sizes = sizes
		r.Give("write")
	default:
		r.Job.Target = "size=" + r.Size
		r.Give("target")
	}
	for _, size := range sizes {
		if size = strings.TrimSpace(size); len(sizes) > 1 && size != "" && strings.Trim(size, "0123456789.") == "" {
			return fault.BadSetting(key, "%s has no unit; write fractions with a decimal point, as in 4.5GB", size)
		}
		if bytes, err := jobs.ParseSize(size); err != nil {
			return fault.BadSetting(key, "%w", err)
		} else if bytes < 1 {
			return fault.BadSetting(key, "%s is too small for any file", size)
		}
	}
	if !slices.Contains(r.given, "deployable") { // otherwise a folder for another runtime
		r.Job.Deployable = jobs.DeployableGGUF
		r.Give("deployable")
	}
	r.Aliases = map[string]string{"target": key, "write": key}
	return nil
}

// These match what is meant as the name of a preset.
var (
	likePreset    = regexp.MustCompile(`^(UD-)?I?Q\d|^MXFP4`)
	likeMLXPreset = regexp.MustCompile(`BITS?$|^MIXED`)
)

// sizePresets replaces the names of presets in --size by the sizes of their files.
func (rs *Resolver) sizePresets(ctx context.Context, r *RunRequest) error {
	sizes := strings.Split(r.Size, ",")
	r.presets = map[int]int64{}
	for i, size := range sizes {
		name := strings.ToUpper(strings.TrimSpace(size))
		if mlx := strings.ToLower(name); export.PresetOf(mlx) == "MLX" {
			if name = mlx; !slices.Contains(r.given, "deployable") {
				r.Job.Deployable = jobs.DeployableMLX
				r.Give("deployable")
			}
		} else if !export.IsPreset(name) {
			if likeMLXPreset.MatchString(name) || likePreset.MatchString(name) && r.Job.Deployable == jobs.DeployableMLX {
				return fault.BadSetting("size", "MLX has no preset %s; want one of %s, or a size like 4.5GB", mlx, strings.Join(export.MLXPresets, ", "))
			}
			if likePreset.MatchString(name) {
				return fault.BadSetting("size", "llama.cpp has no preset %s; want one like Q4_K_M, or a size like 4.5GB", name)
			}
			continue
		}
		bytes, earlier, err := rs.presetBytes(ctx, *r, name)
		if err != nil {
			return err
		}
		r.presets[i] = earlier
		sizes[i] = ui.AtMost(bytes)
		nearest, rounded := strings.ReplaceAll(ui.Megabytes(bytes), " ", ""), ""
		if nearest != sizes[i] {
			rounded = "; the limit is rounded down to " + sizes[i]
		}
		rs.Say("size    %s, the size of this model with the %s preset%s", nearest, name, rounded)
	}
	r.Size = strings.Join(sizes, ",")
	return nil
}

// AsTyped returns an error about the target of a run as one about the size or the bits that the
// user gave, who knows of no target.
func (r RunRequest) AsTyped(err error) error {
	typed := fault.SettingError{Key: r.Aliases["target"]}
	var setting *fault.SettingError
	var target *search.TargetError
	switch {
	case typed.Key == "":
		return err
	case errors.As(err, &target):
		typed.Value, typed.Err = target.Target, target.Err
	case errors.As(err, &setting) && r.Aliases[setting.Key] != "":
		typed.Value, typed.Err = setting.Value, setting.Err
	default:
		return err
	}
	_, typed.Value = r.Alias("target", typed.Value)
	return fault.AsUsage(&typed)
}

// presetBytes returns the size of the file that a preset makes of the job's model, and the size that
// earlier releases took it to have.
func (rs *Resolver) presetBytes(ctx context.Context, r RunRequest, name string) (bytes, earlier int64, err error) {
	job, err := r.Checked(rs.Catalog.Home())
	if err != nil {
		return 0, 0, err
	}
	if r.Resume && r.Out != "" { // a branch may have left the model of a run that has begun
		if folder, err := rs.Catalog.FindKind(r.Out, catalog.Run); err == nil {
			if old, err := jobs.ReadRun(folder); err == nil {
				old = old.Unpruned()
				job.Model = pinnedAs(old.Model, cmp.Or(job.Model, old.Model))
			}
		}
	}
	job.SetDefaults()
	ck, err := rs.OpenAny(ctx, job.Model)
	if u, ok := errors.AsType[*Undownloaded](err); ok {
		bytes = forecast.PresetAhead(u.Config, name)
		return bytes, bytes + export.EarlierPresetExcess(u.Config, name), nil
	}
	if err != nil {
		return 0, 0, err
	}
	bytes, err = export.PresetBytes(ck, name)
	return bytes, bytes + export.EarlierPresetExcess(ck.Config(), name), err
}
