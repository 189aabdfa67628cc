package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/collection"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// On the hub, each size of a model for MLX is a repository of its own. So --out gets a folder for
// each, which is an export with a record of how it was made, and no collection around them.

// DefaultMLXSizes are the sizes for MLX that most models of the hub have.
const DefaultMLXSizes = "3bit,4bit,6bit"

// mlxRecord is the content of paretopress.json in a folder for MLX.
type mlxRecord struct {
	Base     collection.Base   `json:"base"`
	Origin   export.Origin     `json:"origin"`
	Settings map[string]string `json:"settings,omitempty"`
	collection.File
}

// MLXFolder is one size in an [MLXResult].
type MLXFolder struct {
	Path string `json:"path"`
	collection.File
	Upload *hub.Uploaded `json:"upload,omitempty"`
}

// MLXResult is what [Do] prints as JSON for MLX.
type MLXResult struct {
	Folder  string      `json:"folder"`
	Changed bool        `json:"changed"` // something was written or uploaded
	Made    []string    `json:"made"`    // sizes that this call has written
	Folders []MLXFolder `json:"folders"`
}

// checkRuntime checks --deployable, and for MLX the flags that mean something else there.
func (p *publication) checkRuntime() error {
	switch p.Deployable = cmp.Or(p.Deployable, jobs.DeployableGGUF); p.Deployable {
	case jobs.DeployableGGUF:
		return nil
	case jobs.DeployableMLX:
	default:
		return fault.BadSetting("deployable", "%q is neither gguf nor mlx", p.Deployable)
	}
	for _, name := range []string{"pattern", "split", "context", "mmproj", "relabel"} {
		if p.gave(name) {
			return fault.BadSetting(name, "it is for GGUF files, not for --deployable mlx")
		}
	}
	if _, err := hub.ParseRepo(p.Upload + "/name"); p.Upload != "" && (err != nil || strings.Contains(p.Upload, "/")) {
		return fault.BadSetting("upload", "each size for MLX is a repository with the name of its folder: give the owner alone")
	}
	for given := range strings.SplitSeq(cmp.Or(p.Sizes, DefaultMLXSizes), ",") {
		size := strings.ToLower(strings.TrimSpace(given))
		if !slices.Contains(export.MLXPresets, size) {
			sizes, err := collection.ParseSizes(given)
			if err != nil || export.IsPreset(sizes[0]) {
				return fault.BadSetting("sizes", "%q is neither a size like 4.5GB nor one of the presets %s", given, strings.Join(export.MLXPresets, ", "))
			}
			size = sizes[0]
		}
		if !slices.Contains(p.wanted, size) {
			p.wanted = append(p.wanted, size)
		}
	}
	return nil
}

// publishMLX brings the folders of the wanted sizes up to date, and uploads them if it is told to.
func (p *publication) publishMLX(ctx context.Context, folder string) error {
	p.c = &collection.Collection{Folder: folder} // for what it knows of the base; it is never saved
	p.c.Base.Ref, p.c.Settings = p.asked()
	p.c.Given = collection.Given{BaseModel: p.BaseModel, License: p.License, LicenseName: p.LicenseName, LicenseLink: p.LicenseLink}
	ck, err := p.openBase(ctx)
	if err != nil {
		return err
	}
	targets, err := p.targets(ck, p.wanted)
	if err != nil {
		return err
	}
	r := MLXResult{Folder: folder, Made: []string{}}
	for _, size := range p.wanted {
		if current, err := p.hasMLX(size); err != nil {
			return err
		} else if !current {
			r.Made = append(r.Made, size)
		}
	}
	destinations, err := p.mlxDestinations(ctx) // before hours of work
	if err != nil {
		return err
	}
	if r.Changed = len(r.Made) > 0; r.Changed {
		if err := p.makeMLX(ctx, r.Made, targets); err != nil {
			return p.sayAgain(ctx, err)
		}
	}
	for _, size := range p.wanted {
		f, err := p.finishMLX(ctx, size)
		if err != nil {
			return p.sayAgain(ctx, err)
		}
		r.Folders = append(r.Folders, f)
	}
	for i, to := range destinations {
		f := &r.Folders[i]
		if f.Upload, err = p.sendFolder(ctx, to, f.Path); err != nil {
			return p.sayAgain(ctx, err)
		}
		r.Changed = r.Changed || f.Upload.Commit != ""
	}
	if err := p.printMLX(r); err != nil || r.Changed {
		return err
	}
	return p.nothingNew()
}

// mlxPath returns the folder of a size, whose name is also its repository's.
func (p *publication) mlxPath(size string) string {
	return filepath.Join(p.c.Folder, p.c.Base.Name+"-MLX-"+size)
}

func (p *publication) readRecord(size string) (r mlxRecord, err error) {
	err = durable.ReadJSON(filepath.Join(p.mlxPath(size), collection.ManifestFile), &r)
	return r, err
}

func (p *publication) writeRecord(f collection.File) error {
	return durable.Write(filepath.Join(p.mlxPath(f.Size), collection.ManifestFile), durable.EncodeJSON(mlxRecord{p.c.Base, p.c.Origin, p.c.Settings, f}))
}

// hasMLX reports whether the folder of a size is up to date. Other settings are an error without
// --force, since a flag may have been forgotten.
func (p *publication) hasMLX(size string) (bool, error) {
	was, err := p.readRecord(size)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	before := collection.Manifest{Recipe: collection.Recipe{Base: was.Base, Settings: was.Settings}, Files: []collection.File{was.File}}
	if err := before.Conflict(p.c.Base.Ref, p.c.Settings); err != nil && !p.Force {
		return false, fault.AsUsage(err)
	}
	weights, _ := filepath.Glob(filepath.Join(p.mlxPath(size), "*.safetensors")) // a name with brackets finds none
	return len(weights) > 0 && was.Base == p.c.Base && maps.Equal(was.Settings, p.c.Settings) && (p.search() == "" || p.search() == was.Search) &&
		slices.Equal(was.Origin.FrontMatter(), p.c.Origin.FrontMatter()), nil
}

// makeMLX makes the missing sizes. The run is for all wanted sizes, so that the same command
// resumes the same run however many folders it has finished.
func (p *publication) makeMLX(ctx context.Context, missing []string, targets map[string]int64) error {
	p.sayOrigin()
	run, err := p.runSizes(ctx, p.wanted, targets)
	if err != nil {
		return err
	}
	w := p.Launcher.Workbench()
	defer func() { _ = w.Close() }()
	for _, size := range missing {
		err := p.addSize(ctx, w, run, size, targets[size], func(f collection.File, file front.File, report payload.Reporter) error {
			note := fmt.Sprintf("Its KL divergence from the original is %s nats per token (%s), and %.1f %% of its most likely tokens are the original's, on %d tokens of held-out text.",
				f.KLText(), objective.Closeness(f.KL.Value), 100*f.SameTop, f.Tokens)
			if export.PresetOf(size) != "" {
				note = fmt.Sprintf("**It has the size of mlx-lm's %s folder, but its own bits for each matrix.** %s", size, note)
			}
			res, err := w.Export(ctx, evalworker.ExportInput{Folder: run, Point: file.ID, Format: export.FormatMLX, Out: p.mlxPath(size), Force: true,
				MaxWindows: 1, Command: p.mlxCommand(size), Origin: &p.c.Origin, Note: note}, report)
			if err != nil {
				return err
			}
			f.Bytes = res.Bytes
			return errors.Join(p.writeRecord(f), os.RemoveAll(filepath.Join(run, file.Path))) // which the run can write again
		})
		if err != nil {
			return fmt.Errorf("%s: %w", size, err)
		}
	}
	return nil
}

// mlxCommand returns the command that makes a size, for its card.
func (p *publication) mlxCommand(size string) string {
	words := []string{"paretopress publish", jobs.ShellWord(p.model), "--deployable mlx --sizes", size}
	for _, name := range slices.Sorted(maps.Keys(p.c.Settings)) {
		words = append(words, "--"+name, jobs.ShellWord(p.c.Settings[name]))
	}
	return strings.TrimSpace(strings.Join(append(words, "--out MLX", p.search()), " "))
}

// finishMLX gives the folder of a size the user's licence files, and checks its answers if --check
// asks for it.
func (p *publication) finishMLX(ctx context.Context, size string) (MLXFolder, error) {
	record, err := p.readRecord(size)
	f := MLXFolder{Path: p.mlxPath(size), File: record.File}
	for name, data := range p.licenseTexts {
		err = cmp.Or(err, durable.Write(filepath.Join(f.Path, name), data))
	}
	if err != nil || !p.Check || f.Answers != "" {
		return f, err
	}
	r, err := p.Resolver.CheckFiles(ctx, []string{f.Path}, resolve.CheckOptions{Teacher: p.model, Context: resolve.LongContext})
	if err != nil {
		return f, fmt.Errorf("--check: %w", err)
	}
	if !r.Passed {
		return f, fmt.Errorf("--check: %s %s; paretopress check shows the prompts. Leave its size out, or publish it without --check", f.Path, r.Files[0].Verdict)
	}
	f.Answers = r.Files[0].Summary()
	return f, p.writeRecord(f.File)
}

// mlxDestinations opens the repository of each wanted size; none without --upload.
func (p *publication) mlxDestinations(ctx context.Context) (all []*hub.Destination, err error) {
	for _, size := range p.wanted {
		if p.Upload == "" {
			break
		}
		p.c.Private = false // one repository says nothing of the next
		to, err := p.openRepository(ctx, p.Upload+"/"+filepath.Base(p.mlxPath(size)))
		if err != nil {
			return nil, err
		}
		all = append(all, to)
	}
	return all, nil
}

// sendFolder uploads what an export and publish have written into a folder.
func (p *publication) sendFolder(ctx context.Context, to *hub.Destination, folder string) (*hub.Uploaded, error) {
	names, err := durable.Installed(folder)
	if err != nil {
		return nil, err
	}
	names = slices.Concat(names, []string{collection.ManifestFile, collection.ReadmeFile}, slices.Collect(maps.Keys(p.licenseTexts)))
	slices.Sort(names)
	var files []hub.File
	for _, name := range slices.Compact(names) {
		files = append(files, hub.File{Name: filepath.ToSlash(name), Path: filepath.Join(folder, name)})
	}
	return p.upload(ctx, to, files, filepath.Base(folder))
}

func (p *publication) printMLX(r MLXResult) error {
	if p.JSON {
		return p.PrintJSON(r)
	}
	var rows [][]string
	for _, f := range r.Folders {
		rows = append(rows, fileRow(filepath.Join(p.Out, filepath.Base(f.Path)), f.File))
	}
	ui.Table(p.Stdout, []string{"FOLDER", ">SIZE", ">KL", ">SAME TOP", ""}, rows)
	p.Printf("\n")
	for _, f := range r.Folders {
		if f.Upload != nil {
			p.printUpload(f.Upload)
		}
	}
	if p.Upload == "" {
		p.Printf("hub     nothing was uploaded; --upload OWNER makes each folder a repository\n")
	}
	p.Printf("start   mlx_lm.chat --model %s\n", jobs.ShellWord(rows[len(rows)-1][0]))
	return nil
}
