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

	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// The flags of run that publish has too: those that all files of a collection must share, and those
// that ask for a search after the first files.
var (
	recipeFlags = []string{"text", "held-out-text", "imatrix", "types", "quant-method", "fold", "calibration-tokens", "seq-len", "max-windows", "seed", "numerics", "evaluator",
		"languages", "vocabulary-from"}
	searchFlags = []string{"time", "budget", "refine"}
)

// RunKeys are the settings of a run that a collection takes.
var RunKeys = slices.Concat([]string{"model"}, recipeFlags, searchFlags, []string{"workers", "bank"})

// leastSplit is the smallest --split that package export takes.
const leastSplit = 10_000

// checkFlags checks what needs neither the folder nor the model.
func (p *publication) checkFlags() (err error) {
	if p.recipe, err = resolve.NewRequest[jobs.Run](resolve.File{}, p.Settings, nil); err != nil {
		return err
	}
	switch {
	case p.value("model") == "":
		return fault.Usage("publish takes a model, as in: paretopress publish hf:owner/name --out name-GGUF")
	case p.Out == "":
		return fault.BadSetting("out", "give the directory for the collection")
	case p.gave("upload") && p.Upload == "":
		return fault.BadSetting("upload", "it is empty; want owner/name")
	case p.Private && p.Upload == "":
		return fault.Usage("--private needs --upload")
	case p.Public && p.Upload == "":
		return fault.Usage("--public needs --upload")
	case p.Public && p.Private:
		return fault.Usage("--public and --private contradict each other: give one")
	case p.MaxWindows < 1:
		return fault.BadSetting("max-seqs", "%d, want at least 1 window", p.MaxWindows)
	}
	if err := p.checkRuntime(); err != nil {
		return err
	}
	if p.gave("sizes") && p.wanted == nil {
		if p.wanted, err = collection.ParseSizes(p.Sizes); err != nil {
			return fault.BadSetting("sizes", "%w; 4bit and the like need --deployable mlx", err)
		}
	}
	if err := collection.Pattern(p.Pattern).Check(); err != nil && p.gave("pattern") {
		return fault.BadSetting("pattern", "%w", err)
	}
	if _, err := jobs.ParseContext(p.Context); err != nil && p.gave("context") {
		return fault.BadSetting("context", "%w", err)
	}
	if p.BaseModel != "" {
		repo, err := hub.ParseRepo(hub.Find(p.BaseModel))
		if err != nil {
			return fault.BadSetting("base-model", "%w", err)
		}
		p.BaseModel = repo.Repo()
	}
	if err := p.checkLicense(); err != nil {
		return err
	}
	if p.MMProj != "" {
		data, err := os.ReadFile(p.MMProj)
		if err == nil {
			p.projector, err = collection.ParseProjector(data)
		}
		if err != nil {
			return fault.BadSetting("mmproj", "%w", err)
		}
	}
	job, err := p.recipe.Checked(p.Catalog.Home())
	if err != nil {
		return err
	}
	job.Deployable = p.Deployable
	job.SetNew(p.Resolver.FastByDefault())
	if err := job.Validate(); err != nil {
		return fault.AsUsage(err)
	}
	return resolve.AbsoluteJob(&job, true)
}

// gave reports whether the user has given a flag.
func (p *publication) gave(name string) bool { return slices.Contains(p.Given, name) }

// value returns the value of a flag as a command line has it, "" unless it was given.
func (p *publication) value(name string) string {
	if at := slices.IndexFunc(p.Settings, func(s resolve.Setting) bool { return s.Key == name }); at >= 0 {
		return p.Settings[at].Value
	}
	return ""
}

// search returns the flags that ask for a search, "" if there is to be none.
func (p *publication) search() string {
	var words []string
	for _, name := range searchFlags {
		if v := p.value(name); v != "" && v != "0" {
			words = append(words, "--"+name, v)
		}
	}
	return strings.Join(words, " ")
}

// asked returns the model and the flags that the files depend on, without this machine's folders.
func (p *publication) asked() (ref string, settings map[string]string) {
	ref, settings = hub.Find(p.value("model")), map[string]string{}
	if !hub.IsRef(ref) && ref != jobs.Builtin {
		ref = withoutFolders(ref)
	}
	for _, name := range recipeFlags {
		if v := p.value(name); v != "" && slices.Contains(resolve.PathKeys, name) {
			settings[name] = withoutFolders(jobs.Texts(v)...)
		} else if v != "" {
			settings[name] = v
		}
	}
	return ref, settings
}

// openFolder opens the collection, and gives it the part of the recipe that the flags decide.
func (p *publication) openFolder(folder string) (err error) {
	if holdsMLX(folder) {
		return fault.BadSetting("out", "%s: %w", p.Out, errMLXFolder)
	}
	if p.c, err = collection.Open(folder); err != nil {
		return fault.BadSetting("out", "%w", err)
	}
	c := p.c
	ref, settings := p.asked()
	if err := c.Conflict(ref, settings); err != nil && !p.Force {
		return fault.AsUsage(err)
	}
	if p.Split != "" || c.Pattern == "" { // only a new collection has no pattern
		if c.Split, err = jobs.ParseSize(cmp.Or(p.Split, DefaultSplit)); err != nil {
			return fault.BadSetting("split", "%w", err)
		}
		if most := machine.MountOf(c.Folder).MaxFileSize(); cmp.Or(c.Split, hub.MaxFileBytes) > most {
			c.Split = most
		}
		if c.Split != 0 && c.Split < leastSplit {
			return fault.BadSetting("split", "%s is too small, want a size like 4GB", p.Split)
		}
	}
	if c.Base.Ref != ref {
		c.ForgetGiven()
	}
	c.Given = c.Given.With(collection.Given{BaseModel: p.BaseModel, License: p.License, LicenseName: p.LicenseName, LicenseLink: p.LicenseLink})
	p.uploadedBefore = c.Repo != ""
	c.Base.Ref, c.Settings, c.Pattern = ref, settings, cmp.Or(collection.Pattern(p.Pattern), c.Pattern, collection.DefaultPattern)
	if p.wanted == nil {
		if p.wanted = c.Sizes(); p.wanted == nil {
			p.wanted = strings.Split(DefaultSizes, ",")
		}
	}
	if err := c.CheckRoom(0); err != nil {
		return fault.BadSetting("out", "%w", err)
	}
	return nil
}

// withoutFolders returns the last elements of paths, with commas between them: what is published
// says nothing of this machine.
func withoutFolders(paths ...string) string {
	var names []string
	for _, path := range paths {
		if abs, err := filepath.Abs(path); err == nil { // for a name in place of "."
			path = abs
		}
		names = append(names, filepath.Base(path))
	}
	return strings.Join(names, ",")
}

// openBase downloads and opens the model, and gives the collection the part of the recipe that the
// model decides.
func (p *publication) openBase(ctx context.Context) (ck *model.Checkpoint, err error) {
	c := p.c
	base, name := collection.Base{Ref: c.Base.Ref}, c.Base.Ref
	p.model, p.beside = p.value("model"), nil
	if hub.IsRef(base.Ref) {
		ref, err := hub.Parse(base.Ref)
		if err != nil {
			return nil, fault.AsUsage(err)
		}
		m, err := p.Resolver.Download(ctx, ref, false)
		if err != nil {
			return nil, err
		}
		if p.offline = m.Offline; m.Offline != nil {
			p.Say("using %s from the cache: %s", m.Ref, ui.OneLine(m.Offline))
		}
		p.model, base.Commit, name = m.Ref.String(), m.Ref.Revision, jobs.Run{Model: m.Ref.String()}.ModelName()
		if ref.File != "" {
			p.beside = snapshot{os.DirFS(strings.TrimSuffix(m.Path, filepath.FromSlash(ref.File)))}
		}
		if err := p.follow(ctx, m.Ref); err != nil {
			return nil, err
		}
	}
	if ck, err = p.Resolver.OpenAny(ctx, p.model); err != nil {
		return nil, err
	}
	if p.beside == nil {
		p.beside = ck
	}
	if base.Name = c.NameFor(name); base.Commit == "" {
		if base.Digest, err = ck.Digest(); err != nil {
			return nil, err
		}
		base.Template = templateDigest(ck)
	}
	origin := p.origin(ck)
	if err := p.describeVocabulary(ctx, &base, &origin); err != nil {
		return nil, err
	}
	if was := c.Base; len(c.Files) > 0 && was != base {
		p.Say("changed %s differs from the model that the collection was made from, so all sizes will be rebuilt", base.Ref)
	}
	for name, data := range p.licenseTexts {
		if collection.Replaces(p.beside, name, data) {
			return nil, fault.BadSetting("license-file", "it would be published as %s, in place of the model's own: name it like LICENSE-TERMS", name)
		}
	}
	if p.projector != nil {
		if err := p.projector.Fits(ck.Config().Hidden); err != nil {
			return nil, fault.BadSetting("mmproj", "%w", err)
		}
	} else if ck.Pictures() && p.Deployable == jobs.DeployableGGUF && !slices.ContainsFunc(c.Extras, func(e collection.Extra) bool { return e.Projector }) {
		p.Say("note    the files are for text only: --mmproj adds the model's vision encoder, " +
			"which convert_hf_to_gguf.py --mmproj writes")
	}
	c.Base, c.Ollama = base, start.OllamaFor(ck)
	c.SetOrigin(origin)
	if word := c.SkippedFor(); word != "" {
		p.Say("warning llama-server -hf skips files with %q in their names: use --pattern to rename them", word)
	}
	if err := p.checkCard(ctx, c.Origin); err != nil {
		return nil, err
	}
	return ck, p.setContext(ck)
}

// follow keeps the collection's files if a new commit of the base has changed only its card or its
// licence. If the hub no longer has the earlier commit, they are made again.
func (p *publication) follow(ctx context.Context, now hub.Ref) error {
	was := p.c.Base.Commit
	if len(p.c.Files) == 0 || was == "" || was == now.Revision {
		return nil
	}
	same, err := p.Resolver.Hub().SameModel(ctx, now, was)
	if errors.Is(err, hub.ErrPermanent) {
		return nil
	}
	if same {
		p.Say("same    %s has a new commit, but the model is unchanged, so the commit causes no rebuild", p.c.Base.Ref)
		p.c.SetCommit(now.Revision)
	}
	return err
}

// templateDigest returns a digest of the files of a folder that say how its model converses.
func templateDigest(ck *model.Checkpoint) string {
	var contents [][]byte
	for _, name := range []string{"chat_template.jinja", "chat_template.json", "generation_config.json", "tokenizer_config.json"} {
		data, _ := ck.ReadFile(name) // each is optional
		contents = append(contents, data)
	}
	return durable.Digest(contents...)[:16]
}

// setContext works out the memory that llama.cpp needs beside the weights.
func (p *publication) setContext(ck *model.Checkpoint) error {
	trained := ck.Config().MaxPositions
	cache := jobs.Cache{Context: jobs.Run{Context: p.Context}.ContextTokens(trained), Keys: "f16", Values: "f16"}
	if was := p.c.Context.Tokens; p.Context == "" && was > 0 && (trained == 0 || was <= trained) {
		cache.Context = was
	}
	m, err := price.MemoryAt(ck, &cache)
	if err != nil {
		return fault.AsUsage(err)
	}
	p.c.Context = collection.Context{Tokens: cache.Context, Bytes: m.Cache + m.Compute, Flags: cache.Flags()}
	return nil
}

// targets returns the bytes that a run may give to each of the sizes.
func (p *publication) targets(ck *model.Checkpoint, sizes []string) (map[string]int64, error) {
	targets := map[string]int64{}
	for _, size := range sizes {
		var bytes int64
		var err error
		if export.PresetOf(size) != "" { // counted without the keys of a label, which llama-quantize's file has too
			bytes, err = export.PresetBytes(ck, size)
		} else {
			if bytes, err = jobs.ParseSize(size); p.Deployable == jobs.DeployableGGUF {
				bytes = max(bytes-p.c.Label(size).Bytes(), 1)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("--sizes: %s: %w", size, err)
		}
		if bytes >= ck.FileBytes() {
			return nil, fault.BadSetting("sizes", "%s is not smaller than the model, which takes %s: leave it out", size, ui.Megabytes(ck.FileBytes()))
		}
		if p.Upload != "" && min(bytes, cmp.Or(p.c.Split, bytes)) > hub.MaxFileBytes {
			return nil, fault.BadSetting("split", "%s would be a file of more than 500GB, which the Hub refuses: give --split %s", size, DefaultSplit)
		}
		if p.Deployable == jobs.DeployableGGUF {
			if err := durable.Check(filepath.Join(p.c.Folder, p.c.Pattern.File(p.c.Base.Name, size))); err != nil {
				return nil, fault.BadSetting("pattern", "%w; choose other names", err)
			}
		}
		targets[size] = bytes
	}
	return targets, nil
}
