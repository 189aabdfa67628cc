package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/collection"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/objective"
)

// publishFlags are the flags of publish that are not passed on to its run.
type publishFlags struct {
	sizes, out, pattern, split, context string
	baseModel, upload, mmproj           string
	license, licenseName, licenseLink   string
	licenseFiles                        []string
	private, public, relabel            bool
	force, stale, answers               bool
	maxWindows                          int
}

const (
	defaultSizes = "Q2_K,Q3_K_M,Q4_K_M,Q6_K"
	// The hub takes files of 500 GB, but its Python client downloads those above 50 GB only through
	// Xet, and it is not known that the hub takes them by Git LFS, which is how they are sent here.
	defaultSplit = "50GB"
)

func (s *session) publishCommand() *cobra.Command {
	var pf publishFlags
	ofRun := slices.Concat([]string{"model"}, recipeFlags, searchFlags, []string{"workers", "bank"})
	cmd := &cobra.Command{
		Use:   "publish (MODEL --out FOLDER | --stale [FOLDER...])",
		Short: "Write a model in several sizes with a README, ready for the Hugging Face hub",
		Long: `Publish fills a folder with GGUF files of a model in several sizes, an importance file, and a README that says
how close each is to the original, which one to take and how to run it. A file named Q4_K_M has the size of
that preset of llama.cpp, but its own mix of types. Nothing leaves this machine without --upload.

The same command goes on after Ctrl-C or a crash, makes only the sizes that the folder lacks, and makes all of
them again if the model has changed. It ends with 0 if it has written or uploaded something, and with 4 if
there was nothing new. --stale ends with 0 if it lists a collection, and with 4 if all are current.`,
		Example: `  paretopress publish hf:owner/name --sizes Q2_K,Q3_K_M,Q4_K_M,Q6_K --out name-GGUF
  paretopress publish hf:owner/name --out name-GGUF --upload me/name-GGUF
  paretopress publish --stale`,
		Args: func(cmd *cobra.Command, args []string) error {
			if pf.stale {
				return nil
			}
			return modelArgument(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := s.catalog.NeedData(); err != nil {
				return err
			}
			if !pf.stale {
				settings := settingsOf(cmd.Flags(), func(key string) bool { return slices.Contains(ofRun, key) })
				return (&publication{session: s, publishFlags: pf, gave: cmd.Flags().Changed, settings: settings}).publish(cmd.Context())
			}
			if err := only(cmd, "makes nothing", []string{"stale"}); err != nil {
				return err
			}
			return s.listStale(cmd.Context(), args)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&pf.sizes, "sizes", "", "presets of llama.cpp whose sizes the files have, or sizes such as 4.5GB; they are added to what the folder has (default for a new folder: "+defaultSizes+")")
	f.StringVar(&pf.out, "out", "", "folder of the collection: a new one, or one that publish wrote")
	f.StringVar(&pf.upload, "upload", "", "owner/name of a repository on the hub to upload the folder to, with the token in HF_TOKEN; it is created if necessary")
	f.BoolVar(&pf.answers, "check", false, "check how each file answers, as check does, and say so in the README; if one fails, nothing is uploaded")
	f.BoolVar(&pf.private, "private", false, "create the repository as a private one, and refuse a public one (default: if the collection was private so far; else as the owner has set it on the hub, which is public unless an organization says otherwise)")
	f.BoolVar(&pf.public, "public", false, "create the repository as a public one, and refuse a private one")
	f.BoolVar(&pf.stale, "stale", false, "list the collections whose model has a newer commit on the hub: those named, or all that were made with this data folder")
	f.StringVar(&pf.pattern, "pattern", "", "name of the files (default: the folder's, or "+string(collection.DefaultPattern)+")")
	f.StringVar(&pf.split, "split", "", "largest size of a file: a larger model is written in parts; 0: any (default: the folder's, or "+defaultSplit+"; the hub takes up to 500GB)")
	f.StringVar(&pf.context, "context", "", "tokens of context that the advice on memory assumes, such as 32k (default: the folder's, or 8192, or as many as the model was trained for)")
	f.StringVar(&pf.baseModel, "base-model", "", "owner/name of the original on the hub (default: what MODEL says)")
	f.StringVar(&pf.license, "license", "", "the hub's name of the licence, such as apache-2.0, or several with commas, or other (default: what MODEL says)")
	f.StringVar(&pf.licenseName, "license-name", "", "name of a licence that the hub does not list (default: what MODEL says)")
	f.StringVar(&pf.licenseLink, "license-link", "", "https address of the licence's text, or the name of a licence file, such as LICENSE (default: what MODEL says)")
	f.StringArrayVar(&pf.licenseFiles, "license-file", nil, "file to publish with the model, such as LICENSE or NOTICE, beside those that MODEL has; may be repeated")
	f.StringVar(&pf.mmproj, "mmproj", "", "the model's part for pictures, as llama.cpp's converter writes it with --mmproj, to publish beside the files")
	f.BoolVar(&pf.relabel, "relabel", false, "write a changed licence or base model into the keys of files that were uploaded, which --upload then sends again")
	f.IntVar(&pf.maxWindows, "max-seqs", 64, "held-out windows that each file is measured on, at most")
	f.BoolVar(&pf.force, "force", false, "replace a collection of another model or with other settings; upload to a repository that has other files")
	all := pflag.NewFlagSet("job", pflag.ContinueOnError)
	jobFlags(all, &jobs.Run{})
	all.Lookup("model").Usage = modelUsage
	all.Lookup("time").Usage = "time to make the first files better in, such as 8h, by refining them and, where that pays, by a search (default: none)"
	all.Lookup("refine").Usage = "tokens to refine each file on, such as 64k, or auto (default: none, or auto with --time or --budget)"
	all.Lookup("budget").Usage = "tokens that such a search may evaluate candidates on, such as 2M (default: no search)"
	for _, name := range ofRun {
		f.AddFlag(all.Lookup(name))
	}
	memoryFlags(f, &s.resolver.Cache)
	s.llamaFlag(f)
	s.storeFlag(f)
	briefHelp(cmd, "sizes", "out", "check", "upload", "private", "public", "stale", "pattern", "split", "context", "base-model", "text", "time", "data", "json")
	return cmd
}

// publication is one call of publish for a model.
type publication struct {
	*session
	publishFlags
	gave     func(flag string) bool
	settings []resolve.Setting         // of the runs
	recipe   resolve.Request[jobs.Run] // the same, read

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

// publishReport is the result of publish.
type publishReport struct {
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
	folder, err := filepath.Abs(p.out)
	if err != nil {
		return fault.BadSetting("out", "%w", err)
	}
	if liesIn(p.catalog.Data, folder) {
		return fault.BadSetting("out", "%s holds the data folder, and is only for what is published: take another folder", p.out)
	}
	unlock, err := p.collections().Lock(folder)
	if errors.Is(err, durable.ErrLocked) {
		return fmt.Errorf("--out: another publish is writing to %s: wait until it ends", p.out)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if err := p.openFolder(folder); err != nil {
		return err
	}
	to, err := p.destination(ctx)
	defer func() {
		if err != nil && to != nil && to.Created && ctx.Err() == nil {
			p.Say("note    %s was created for this upload and is still empty: repeat the command, or delete it in its settings", to.URL)
		}
	}()
	if err == nil || launch.MayPass(err) { // so that --stale knows of this call if it does not end
		_, failed := p.remember(false)
		err = cmp.Or(err, failed)
	}
	if err != nil {
		return err
	}
	r := publishReport{Folder: folder}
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
		if err := p.collections().Note(entry); err != nil {
			return err
		}
	}
	r.Manifest, r.Advice = p.c.Manifest, p.c.Advice()
	if err := p.print(r); err != nil || r.Changed {
		return err
	}
	if p.offline != nil { // a script must not take a hub that is down for a model that is unchanged
		return fmt.Errorf("whether %s has a newer commit is not known: %w", p.c.Base.Ref, p.offline)
	}
	return fmt.Errorf("%w: %s is up to date", errNothingNew, p.out)
}

// liesIn reports whether path is folder or lies below it, by their names alone.
func liesIn(path, folder string) bool {
	path, _ = filepath.Abs(path) // "" if it fails, which Rel refuses
	rel, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(rel)
}

// collections returns the registry of the data folder.
func (s *session) collections() collection.Registry {
	return collection.Registry(filepath.Join(s.catalog.Data, "collections"))
}

// remember notes the collection and this command for --stale. A call that has changed nothing and
// uploads nothing leaves an earlier command in place, which may be the one that uploads.
func (p *publication) remember(changed bool) (collection.Entry, error) {
	known, err := p.collections().Entry(p.c.Folder)
	if err == nil && known.Command != "" && !changed && p.upload == "" {
		return known, nil
	}
	e := collection.Entry{Folder: p.c.Folder, Command: p.commandLine(), Uploading: p.upload != ""}
	return e, p.collections().Note(e)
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
		p.Say("to finish the collection, repeat the publish command: it goes on from here")
	}
	return err
}

// destination opens the repository of --upload, nil without that flag.
func (p *publication) destination(ctx context.Context) (*hub.Destination, error) {
	if p.upload == "" {
		return nil, nil
	}
	repo, err := hub.ParseRepo(p.upload)
	if err != nil {
		return nil, fault.BadSetting("upload", "%w", err)
	}
	if err := p.checkCardEarly(ctx); err != nil {
		return nil, err
	}
	visibility := ""
	if p.private || p.c.Private && !p.public {
		visibility = hub.Private
	} else if p.public {
		visibility = hub.Public
	}
	to, err := p.resolver.Hub().OpenDestinationAs(ctx, repo, visibility)
	if errors.Is(err, hub.ErrVisibility) && !p.private && !p.public {
		return nil, fmt.Errorf("--upload: %w; this collection was private so far, and --public gives it to everybody", err)
	}
	if err != nil {
		return nil, fmt.Errorf("--upload: %w", err)
	}
	other := slices.IndexFunc(to.Files, func(name string) bool { return !strings.HasPrefix(name, ".") })
	if other >= 0 && !slices.Contains(to.Files, collection.ManifestFile) && !p.force {
		return nil, fault.BadSetting("upload", "%s has files that publish did not put there, such as %s: take another name, or --force to replace its README and files of the same names", repo.Repo(), to.Files[other])
	}
	p.c.Repo, p.c.Private = repo.Repo(), to.Private
	if to.Private {
		p.Say("hub     %s is private", to.URL)
	} else {
		p.Say("hub     %s is public: everybody can download what is uploaded", to.URL)
	}
	return to, nil
}

// send uploads the finished collection.
func (p *publication) send(ctx context.Context, to *hub.Destination) (*hub.Uploaded, error) {
	const label = "upload"
	bar := p.NewProgress()
	summary := fmt.Sprintf("%s in %s", p.c.Base.Name, strings.Join(p.c.Sizes(), ", "))
	res, err := to.Upload(ctx, p.c.Uploads(), summary, func(now hub.Progress) {
		bar.Report(label, "bytes", now.Done, now.Total, cmp.Or(now.Note, now.File))
	})
	if err == nil {
		bar.Finish(label, "")
	}
	bar.Close()
	if err != nil {
		return nil, fmt.Errorf("--upload: %w", err)
	}
	names := p.c.Names()
	left := slices.DeleteFunc(slices.Clone(to.Files), func(name string) bool { return !strings.HasSuffix(name, ".gguf") || slices.Contains(names, name) })
	if len(left) > 0 {
		p.Say("note    the repository also has %s, which the README does not list; publish removes nothing there", strings.Join(left, ", "))
	}
	return &res, nil
}

func (p *publication) print(r publishReport) error {
	if p.JSON {
		return p.PrintJSON(r)
	}
	var rows [][]string
	for _, f := range r.Files {
		rows = append(rows, []string{f.Parts[0].Name, ui.Megabytes(f.Bytes), f.KLText(), fmt.Sprintf("%.1f %%", 100*f.SameTop), objective.Closeness(f.KL.Value)})
	}
	ui.Table(p.Stdout, []string{"FILE", ">SIZE", ">KL", ">SAME TOP", ""}, rows)
	p.Printf("\nreadme  %s\n", filepath.Join(p.out, collection.ReadmeFile))
	switch u := r.Upload; {
	case u == nil:
		p.Printf("hub     nothing was uploaded; --upload %s does that\n", cmp.Or(r.Repo, "OWNER/"+r.Base.Name+"-GGUF"))
	case u.Commit == "":
		p.Printf("hub     %s (%s) has all of it already\n", u.URL, u.Visibility)
	default:
		p.Printf("hub     %s (%s), commit %.12s, %s sent\n", u.URL, u.Visibility, u.Commit, ui.Megabytes(u.Bytes))
	}
	return nil
}
