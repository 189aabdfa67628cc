package publish

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// On the hub, each size of a model for MLX is a repository of its own. So --out gets a folder for
// each, which is an export with a record of how it was made, and no collection around them.

// DefaultMLXSizes are the sizes for MLX that most models of the hub have.
const DefaultMLXSizes = "3bit,4bit,6bit"

// MLXFolder is one size in an [MLXResult].
type MLXFolder struct {
	Path string `json:"path"`
	MLXSize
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
		return fault.BadSetting("upload", "each MLX model is uploaded to a repository named after its directory: "+
			"give only the owner")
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
	for _, flag := range [][2]string{{"base-model", p.BaseModel}, {"license", p.License}, {"license-name", p.LicenseName}, {"license-link", p.LicenseLink}} {
		if flag[1] != "" { // so that forgetting one is noticed
			p.c.Settings[flag[0]] = flag[1]
		}
	}
	if err := p.c.CheckRoom(0); err != nil {
		return fault.BadSetting("out", "%w", err)
	}
	ck, err := p.openBase(ctx)
	if err != nil {
		return err
	}
	if p.c.Texts, err = p.mlxInputs(); err != nil {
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
		f, changed, err := p.finishMLX(ctx, size)
		if err != nil {
			return p.sayAgain(ctx, err)
		}
		r.Folders, r.Changed = append(r.Folders, f), r.Changed || changed
	}
	for i, to := range destinations {
		f := &r.Folders[i]
		if f.Upload, err = p.sendFolder(ctx, to, *f); err != nil {
			return p.sayAgain(ctx, err)
		}
		r.Changed = r.Changed || f.Upload.Commit != ""
	}
	if err := p.printMLX(r); err != nil || r.Changed {
		return err
	}
	return p.nothingNew()
}

// mlxPath returns the folder of a size, after which its repository is named.
func (p *publication) mlxPath(size string) string {
	return filepath.Join(p.c.Folder, p.c.Base.Name+"-MLX-"+size)
}

// makeMLX makes the missing sizes. The run is for all wanted sizes, so that the same command
// resumes the same run however many folders it has finished.
func (p *publication) makeMLX(ctx context.Context, missing []string, targets map[string]int64) error {
	var replaced []string
	for _, size := range missing {
		replaced = append(replaced, p.mlxPath(size))
	}
	if err := p.Launcher.Catalog.CheckReplace("", replaced...); err != nil {
		return err
	}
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
			_, err := w.Export(ctx, evalworker.ExportInput{Folder: run, Point: file.ID, Format: export.FormatMLX, Out: p.mlxPath(size), Force: true,
				MaxWindows: 1, Command: p.mlxCommand(size), Origin: &p.c.Origin, Note: note}, report)
			if err != nil {
				return err
			}
			made := MLXSize{Size: size, Bytes: f.Bytes, KL: f.KL, SameTop: f.SameTop, Tokens: f.Tokens, Search: f.Search}
			if made.Files, err = exportedTo(p.mlxPath(size)); err != nil {
				return err
			}
			return errors.Join(p.writeRecord(made), p.removeCopy(run, file)) // which the run can write again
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
func (p *publication) finishMLX(ctx context.Context, size string) (f MLXFolder, changed bool, err error) {
	record, err := p.readRecord(size)
	f = MLXFolder{Path: p.mlxPath(size), MLXSize: record.MLXSize}
	for name, data := range p.licenseTexts {
		if old, _ := os.ReadFile(filepath.Join(f.Path, name)); !bytes.Equal(old, data) { // or there is none
			changed, err = true, cmp.Or(err, durable.Write(filepath.Join(f.Path, name), data))
		}
	}
	if err != nil || !p.Check || f.Answers != "" {
		return f, changed, err
	}
	r, err := p.Resolver.Checker().CheckFiles(ctx, []string{f.Path}, filecheck.Options{Teacher: p.model, Context: filecheck.LongContext})
	if err != nil {
		return f, changed, fmt.Errorf("--check: %w", err)
	}
	if !r.Passed {
		return f, changed, fmt.Errorf("--check: %s %s; paretopress check shows the prompts. Leave its size out, or publish it without --check", f.Path, r.Files[0].Verdict)
	}
	f.Answers = r.Files[0].Summary()
	return f, true, p.writeRecord(f.MLXSize)
}

// mlxDestinations opens the repository of each wanted size; none without --upload.
func (p *publication) mlxDestinations(ctx context.Context) (all []*hub.Destination, err error) {
	if p.Upload == "" {
		return nil, nil
	}
	for _, size := range p.wanted {
		p.c.Private = false // one repository says nothing of the next
		to, err := p.openRepository(ctx, p.Upload+"/"+start.HubName(filepath.Base(p.mlxPath(size))))
		if err != nil {
			return nil, err
		}
		all = append(all, to)
	}
	return all, nil
}

// sendFolder uploads what an export and publish have written into a folder.
func (p *publication) sendFolder(ctx context.Context, to *hub.Destination, f MLXFolder) (*hub.Uploaded, error) {
	folder, names := f.Path, slices.Concat(f.Files, []string{collection.ManifestFile}, slices.Collect(maps.Keys(p.licenseTexts)))
	slices.Sort(names)
	var files []hub.File
	for _, name := range slices.Compact(names) {
		files = append(files, hub.File{Name: name, Path: filepath.Join(folder, filepath.FromSlash(name))})
	}
	return p.upload(ctx, to, files, filepath.Base(folder))
}

func (p *publication) printMLX(r MLXResult) error {
	if p.JSON {
		return p.PrintJSON(r)
	}
	var rows [][]string
	for _, f := range r.Folders {
		rows = append(rows, fileRow(filepath.Join(p.Out, filepath.Base(f.Path)), collection.File{Bytes: f.Bytes, KL: f.KL, SameTop: f.SameTop}))
	}
	ui.Table(p.Stdout, []string{"FOLDER", ">SIZE", ">KL", ">SAME TOP", ""}, rows)
	p.Printf("\n")
	for _, f := range r.Folders {
		if f.Answers != "" {
			p.Printf("check   %s: %s\n", f.Size, f.Answers)
		}
		if f.Upload != nil {
			p.printUpload(f.Upload)
		}
	}
	if p.Upload == "" {
		p.Printf("hub     nothing was uploaded; --upload OWNER uploads each model to its own repository\n")
	}
	p.Printf("start   mlx_lm.server --model %s\n", jobs.ShellWord(rows[len(rows)-1][0]))
	return nil
}
