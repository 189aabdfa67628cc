// Package publish makes a collection: a directory with files of a model in several sizes and their
// README, which it may upload to the Hugging Face Hub. It runs the jobs for the sizes that the
// directory lacks. Package collection knows what is in such a directory.
package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/app/summary"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Request is what a user asks of a collection. Its fields are the flags of the command publish.
type Request struct {
	Sizes, Out, Pattern, Split, Context string
	Deployable                          string // gguf, which is the default, or mlx
	BaseModel, Upload, MMProj           string
	License, LicenseName, LicenseLink   string
	LicenseFiles                        []string
	Private, Public, Relabel            bool
	Force, Check                        bool
	MaxWindows                          int

	Settings []resolve.Setting // of the runs, with keys of [RunKeys]
	Given    []string          // names of the flags that were given, if only as empty
	Args     []string          // the command line, which [ListStale] shows for repeating it
}

// Defaults of a new collection.
const (
	DefaultSizes = "Q2_K,Q3_K_M,Q4_K_M,Q6_K"
	// The hub takes files of 500 GB, but its Python client downloads those above 50 GB only through
	// Xet, and it is not known that the hub takes them by Git LFS, which is how they are sent here.
	DefaultSplit = "50GB"
)

// ErrNothingNew means that there was nothing to do, which scripts need to know.
var ErrNothingNew = errors.New("nothing new")

// Do brings a collection up to date, uploads it if it is told to, and prints it.
func Do(ctx context.Context, pr *summary.Printer, r Request) error {
	return (&publication{Printer: pr, Request: r}).publish(ctx)
}

// publication is one call of [Do].
type publication struct {
	*summary.Printer
	Request
	recipe resolve.Request[jobs.Run] // Settings, read

	c       *collection.Collection
	wanted  []string // sizes
	model   string   // reference for runs: a model of the hub with its commit
	offline error    // why the hub has not named that commit, which is then the last one seen

	beside         collection.Beside     // the model's card and licence files
	licenseTexts   map[string][]byte     // of --license-file, by their names in the collection
	projector      *collection.Projector // of --mmproj; nil: none
	accepted       []byte                // head of a README that the hub has no objection to
	uploadedBefore bool                  // an earlier call had --upload, so the hub may have the files
}

// Result is what [Do] prints as JSON.
type Result struct {
	Folder  string   `json:"folder"`
	Changed bool     `json:"changed"` // something was written or uploaded
	Made    []string `json:"made"`    // sizes that this call has written
	collection.Manifest
	Advice []collection.Advice `json:"advice"`
	Upload *hub.Uploaded       `json:"upload,omitempty"`
}

// publish checks all that can be checked at once, brings the folder up to date, and uploads it if
// it is told to.
func (p *publication) publish(ctx context.Context) (err error) {
	if err := p.checkFlags(); err != nil {
		return err
	}
	folder, err := filepath.Abs(p.Out)
	if err != nil {
		return fault.BadSetting("out", "%w", err)
	}
	if liesIn(p.Catalog.Data, folder) {
		return fault.BadSetting("out", "%s contains the data directory, but must contain only the files to "+
			"publish: choose another directory", p.Out)
	}
	if err := p.Catalog.CheckWritable(catalog.Where{Out: folder}); err != nil {
		return err
	}
	unlock, err := registry(p.Catalog).Lock(folder)
	if errors.Is(err, durable.ErrLocked) {
		return fmt.Errorf("--out: another publish is writing to %s: wait until it ends", p.Out)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if p.Deployable == jobs.DeployableMLX {
		return p.publishMLX(ctx, folder)
	}
	if err := p.openFolder(folder); err != nil {
		return err
	}
	to, err := p.destination(ctx)
	defer func() {
		if err != nil && to != nil && to.Created && ctx.Err() == nil {
			p.Say("note    %s was created for this upload and is still empty: repeat the command, or delete it in its settings", to.URL)
		}
	}()
	if err == nil || resolve.MayPass(err) { // so that --stale knows of this call if it does not end
		_, failed := p.remember(false)
		err = cmp.Or(err, failed)
	}
	if err != nil {
		return err
	}
	r := Result{Folder: folder}
	if r.Made, err = p.update(ctx); err != nil {
		return p.sayAgain(ctx, err)
	}
	failed := p.checkAnswers(ctx)
	if r.Changed, err = p.c.Finish(); err != nil || failed != nil { // with the checks that have passed
		return cmp.Or(err, p.sayAgain(ctx, failed))
	}
	entry, err := p.remember(r.Changed)
	if err != nil {
		return err
	}
	if to != nil {
		if r.Upload, err = p.send(ctx, to); err != nil {
			return p.sayAgain(ctx, err)
		}
		r.Changed, entry.Uploading = r.Changed || r.Upload.Commit != "", false
		to = nil // it is no longer empty
		if err := registry(p.Catalog).Note(entry); err != nil {
			return err
		}
	}
	r.Manifest, r.Advice = p.c.Manifest, p.c.Advice()
	if err := p.print(r); err != nil || r.Changed {
		return err
	}
	return p.nothingNew()
}

// nothingNew returns the error of a call that had nothing to do.
func (p *publication) nothingNew() error {
	if p.offline != nil { // a script must not take a hub that is down for a model that is unchanged
		return fmt.Errorf("could not check whether %s has a newer commit: %w", p.c.Base.Ref, p.offline)
	}
	return fmt.Errorf("%w: %s is up to date", ErrNothingNew, p.Out)
}

// liesIn reports whether path is folder or lies below it, by their names alone.
func liesIn(path, folder string) bool {
	path, _ = filepath.Abs(path) // "" if it fails, which Rel refuses
	rel, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(rel)
}

// registry returns the registry of the data folder.
func registry(cat *catalog.Catalog) collection.Registry {
	return collection.Registry(filepath.Join(cat.Data, "collections"))
}

// remember notes the collection and this command for --stale. A call that has changed nothing and
// uploads nothing leaves an earlier command in place, which may be the one that uploads.
func (p *publication) remember(changed bool) (collection.Entry, error) {
	known, err := registry(p.Catalog).Entry(p.c.Folder)
	if err == nil && known.Command != "" && !changed && p.Upload == "" {
		return known, nil
	}
	e := collection.Entry{Folder: p.c.Folder, Command: p.commandLine(), Uploading: p.Upload != ""}
	return e, registry(p.Catalog).Note(e)
}

// commandLine returns the command as a shell can repeat it from any folder.
func (p *publication) commandLine() string {
	words := []string{"paretopress"}
	if dir, err := os.Getwd(); err == nil {
		words = []string{"cd", jobs.ShellWord(dir), "&&", "paretopress"}
	}
	for _, word := range p.Args {
		if word != "--force" && word != "--relabel" { // which were meant for that one time
			words = append(words, jobs.ShellWord(word))
		}
	}
	return strings.Join(words, " ")
}

// sayAgain tells a user who has interrupted the command how to go on, and returns err.
func (p *publication) sayAgain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		p.Say("to finish the collection, repeat the publish command: it continues from here")
	}
	return err
}

// destination opens the repository of --upload, nil without that flag.
func (p *publication) destination(ctx context.Context) (*hub.Destination, error) {
	if p.Upload == "" {
		return nil, nil
	}
	if _, err := hub.ParseRepo(p.Upload); err != nil {
		return nil, fault.BadSetting("upload", "%w", err)
	}
	if err := p.checkCardEarly(ctx); err != nil {
		return nil, err
	}
	return p.openRepository(ctx, p.Upload)
}

// openRepository opens a repository to upload to, owner/name, and creates it if necessary.
func (p *publication) openRepository(ctx context.Context, name string) (*hub.Destination, error) {
	repo, err := hub.ParseRepo(name)
	if err != nil {
		return nil, fault.BadSetting("upload", "%w", err)
	}
	visibility := ""
	if p.Private || p.c.Private && !p.Public {
		visibility = hub.Private
	} else if p.Public {
		visibility = hub.Public
	}
	to, err := p.Resolver.Hub().OpenDestination(ctx, repo, visibility)
	if errors.Is(err, hub.ErrVisibility) && !p.Private && !p.Public {
		return nil, fmt.Errorf("--upload: %w; this collection has been private so far; "+
			"use --public to make it available to everybody", err)
	}
	if err != nil {
		return nil, fmt.Errorf("--upload: %w", err)
	}
	other := slices.IndexFunc(to.Files, func(name string) bool { return !strings.HasPrefix(name, ".") })
	if other >= 0 && !slices.Contains(to.Files, collection.ManifestFile) && !p.Force {
		return nil, fault.BadSetting("upload", "%s has files that publish did not put there, such as %s: "+
			"choose another name, or --force to replace its README and files of the same names", repo.Repo(), to.Files[other])
	}
	p.c.Repo, p.c.Private = repo.Repo(), to.Private
	if to.Private {
		p.Say("hub     %s is private", to.URL)
	} else {
		p.Say("hub     %s is public: everybody can download what is uploaded", to.URL)
	}
	return to, nil
}

// upload sends files as one commit.
func (p *publication) upload(ctx context.Context, to *hub.Destination, files []hub.File, summary string) (*hub.Uploaded, error) {
	var res hub.Uploaded
	err := p.Step("upload", func(report payload.Reporter) (err error) {
		res, err = to.Upload(ctx, files, summary, func(now hub.Progress) {
			report(payload.Progress{Done: now.Done, Total: now.Total, Unit: "bytes", Note: cmp.Or(now.Note, now.File)})
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("--upload: %w", err)
	}
	return &res, nil
}

// send uploads the finished collection.
func (p *publication) send(ctx context.Context, to *hub.Destination) (*hub.Uploaded, error) {
	res, err := p.upload(ctx, to, p.c.Uploads(), fmt.Sprintf("%s in %s", p.c.Base.Name, strings.Join(p.c.Sizes(), ", ")))
	if err != nil {
		return nil, err
	}
	names := p.c.Names()
	left := slices.DeleteFunc(slices.Clone(to.Files), func(name string) bool { return !strings.HasSuffix(name, ".gguf") || slices.Contains(names, name) })
	if len(left) > 0 {
		p.Say("note    the repository also has %s, which the README does not list; publish removes nothing there", strings.Join(left, ", "))
	}
	return res, nil
}

// fileRow returns the row of a file in the table at the end.
func fileRow(name string, f collection.File) []string {
	return []string{name, ui.Megabytes(f.Bytes), f.KLText(), fmt.Sprintf("%.1f %%", 100*f.SameTop), objective.Closeness(f.KL.Value)}
}

func (p *publication) print(r Result) error {
	if p.JSON {
		return p.PrintJSON(r)
	}
	var rows [][]string
	for _, f := range r.Files {
		rows = append(rows, fileRow(f.Parts[0].Name, f))
	}
	ui.Table(p.Stdout, []string{"FILE", ">SIZE", ">KL", ">SAME TOP", ""}, rows)
	p.Printf("\nreadme  %s\n", filepath.Join(p.Out, collection.ReadmeFile))
	if r.Upload == nil {
		p.Printf("hub     nothing was uploaded; to upload, add --upload %s\n", cmp.Or(r.Repo, "OWNER/"+start.HubName(r.Base.Name+"-GGUF")))
	} else {
		p.printUpload(r.Upload)
	}
	return nil
}

func (p *publication) printUpload(u *hub.Uploaded) {
	if u.Commit == "" {
		p.Printf("hub     %s (%s) is already up to date\n", u.URL, u.Visibility)
	} else {
		p.Printf("hub     %s (%s), commit %.12s, %s sent\n", u.URL, u.Visibility, u.Commit, ui.Megabytes(u.Bytes))
	}
}
