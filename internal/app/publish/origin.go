package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// checkLicense checks the flags about the licence, puts the hub's names in place of other
// spellings, and reads the files.
func (p *publication) checkLicense() error {
	if p.License != "" {
		names, ok := export.HubLicenses(p.License)
		if !ok || len(names) == 0 {
			return fault.BadSetting("license", "the Hub does not know the license %q: "+
				"give one of https://huggingface.co/docs/hub/repositories-licenses, such as apache-2.0, "+
				"or --license other with --license-name and --license-link", p.License)
		}
		p.License = strings.Join(names, ",")
	}
	p.licenseTexts = map[string][]byte{}
	for _, path := range p.LicenseFiles {
		data, err := os.ReadFile(path)
		if err != nil {
			return fault.BadSetting("license-file", "%w", err)
		}
		name := collection.LicenceName(filepath.Base(path))
		if _, taken := p.licenseTexts[name]; taken {
			return fault.BadSetting("license-file", "two files would be published as %s: name them like LICENSE-MODEL and NOTICE", name)
		}
		p.licenseTexts[name] = data
	}
	isFile := collection.LicenceName(p.LicenseLink) == p.LicenseLink
	if u, err := url.Parse(p.LicenseLink); p.LicenseLink != "" && !isFile && (err != nil || u.Scheme != "https" || u.Host == "" || strings.Contains(p.LicenseLink, " ")) {
		return fault.BadSetting("license-link", "%q is neither an https address nor the name of a license file, such as LICENSE", p.LicenseLink)
	}
	return nil
}

// checkCardEarly does before the repository is created what [publication.checkCard] does for the
// opened model, so that a wrong path or licence leaves no empty repository. A model of the hub is
// not downloaded for that: its own card has passed the hub once.
func (p *publication) checkCardEarly(ctx context.Context) error {
	var o export.Origin
	if !hub.IsRef(p.c.Base.Ref) {
		ck, err := p.Resolver.OpenAny(ctx, p.value("model"))
		if err != nil {
			return err
		}
		o = export.OriginOf(ck, p.value("model"))
	}
	return p.checkCard(ctx, p.c.Given.Over(o))
}

// checkCard has the hub judge the head of the README, if that is to be uploaded.
func (p *publication) checkCard(ctx context.Context, o export.Origin) error {
	head := o.FrontMatter()
	if p.Upload == "" || slices.Equal(head, p.accepted) {
		return nil
	}
	err := p.Resolver.Hub().CheckCard(ctx, head)
	if errors.Is(err, hub.ErrPermanent) {
		return fault.BadSetting("upload", "the commit would be refused: %w; --license, --license-name, --license-link and --base-model replace what the model says", err)
	}
	if err != nil {
		return fmt.Errorf("--upload: %w", err)
	}
	p.accepted = head
	return nil
}

// snapshot is the folder of the hub's cache that has a commit of a repository.
type snapshot struct{ fs.FS }

func (s snapshot) ReadFile(name string) ([]byte, error) { return fs.ReadFile(s.FS, name) }

func (s snapshot) Glob(pattern string) []string {
	names, _ := fs.Glob(hidden.FS(s.FS), pattern) // a malformed pattern matches nothing
	return names
}

// origin returns what is to be said of the opened model.
func (p *publication) origin(ck *model.Checkpoint) export.Origin {
	o := export.OriginOf(ck, p.model)
	// Many GGUF files have no key for their licence, while the card of their repository names it.
	if card, err := p.beside.ReadFile("README.md"); err == nil && o.License == "" {
		said := export.OriginOfCard(card, p.model)
		o.License, o.LicenseOnHub = said.License, said.LicenseOnHub
		o.LicenseName, o.LicenseLink = cmp.Or(o.LicenseName, said.LicenseName), cmp.Or(o.LicenseLink, said.LicenseLink)
	}
	return p.c.Given.Over(o)
}

// sayOrigin says what the hub will be told of the model.
func (p *publication) sayOrigin() {
	o := p.c.Origin
	license := cmp.Or(o.License, "unknown (set it with --license)")
	if _, ok := export.HubLicenses(o.License); !ok && !o.LicenseOnHub {
		license = fmt.Sprintf("%.80q, which the Hub does not know: the README says \"other\" unless you set --license", o.License)
	}
	p.Say("base    %s; license %s", cmp.Or(o.BaseModel, "unknown (set it with --base-model)"), license)
}

// updateOrigin brings the licence files up to date, and the keys of the files that were made when
// something else was said of the model. Files that the hub may have keep their keys unless
// --relabel is given, since a changed byte sends a whole file again.
func (p *publication) updateOrigin(ctx context.Context) error {
	for name, data := range p.licenseTexts {
		if err := p.c.AddGivenLicence(name, data); err != nil {
			return err
		}
	}
	if err := p.c.AddLicences(p.beside); err != nil {
		return err
	}
	for _, f := range slices.Clone(p.c.Files) {
		if f.Keys == nil || p.uploadedBefore && !p.Relabel {
			continue
		}
		if err := p.checkReplaced(f.Size); err != nil {
			return err
		}
		err := p.Step(f.Size, func(report payload.Reporter) error { return p.c.Relabel(f, copying(ctx, report, "relabel")) })
		if err != nil {
			return fmt.Errorf("%s: %w", f.Size, err)
		}
	}
	if sizes := p.c.Mislabelled(); len(sizes) > 0 {
		p.Say("note    the metadata of %s names an earlier license or base model, and the README says so; "+
			"--relabel rewrites it, and --upload then sends these files again",
			strings.Join(sizes, ", "))
	}
	return nil
}
