package hub

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// ParseRepo reads the name of a repository to upload to: owner/name, with or without hf:.
func ParseRepo(s string) (Ref, error) {
	r, err := Parse(prefix + strings.TrimPrefix(s, prefix))
	if err != nil || r.Owner == "" || r.Revision != "" || r.File != "" {
		return Ref{}, permanentf("%q is not a repository, want owner/name", s)
	}
	return r, nil
}

// Destination is a repository of the hub that the token may write to.
type Destination struct {
	URL     string   // of its page
	Private bool     // only its owner sees it
	Files   []string // on its branch main when it was opened

	client *Client
	env    environment
	ref    Ref
}

// OpenDestination creates a model repository unless it exists, and checks that the token may write
// to it. With private it fails for a repository that is public. Errors are one line that names the
// repository and the cure, and match [ErrPermanent] or [ErrTemporary].
func (c *Client) OpenDestination(ctx context.Context, ref Ref, private bool) (*Destination, error) {
	d := &Destination{client: c, ref: ref}
	if err := d.open(ctx, private); err != nil {
		return nil, fmt.Errorf("hub: %s: %w", ref.Repo(), err)
	}
	return d, nil
}

func (d *Destination) open(ctx context.Context, private bool) (err error) {
	switch d.env, err = readEnvironment(d.client.getenv); {
	case err != nil:
		return err
	case d.env.offline:
		return permanentf("HF_HUB_OFFLINE is set: unset it to upload")
	case d.env.token == "":
		return permanentf("there is no token: set HF_TOKEN to one that may write, from %s/settings/tokens", d.env.endpoint)
	}
	u := d.begin(nil)
	created := u.create(ctx, private)
	// A token that is limited to one repository may write to it, but not ask to create it.
	if created != nil && !hasStatus(created, http.StatusForbidden) {
		return created
	}
	l, err := u.list(ctx, maxTries)
	if created != nil && errors.Is(err, ErrPermanent) {
		return created
	}
	if err != nil {
		return err
	}
	if private && !l.Private {
		return permanentf("the repository is public: make it private in its settings, or leave out --private")
	}
	d.URL, d.Private = d.env.endpoint+"/"+d.ref.Repo(), l.Private
	for _, s := range l.Siblings {
		d.Files = append(d.Files, s.Name)
	}
	// The first request of an upload changes nothing, but needs the right to write.
	return u.preupload(ctx, []*localFile{{File: File{Name: "README.md"}}})
}

// Uploaded describes a finished upload.
type Uploaded struct {
	URL     string   `json:"url"`              // of the repository's page
	Commit  string   `json:"commit,omitempty"` // empty: the repository had all files as they are
	Changed []string `json:"changed"`          // names of the files in the commit
	Bytes   int64    `json:"sent_bytes"`       // of the files that the hub did not have
}

// Upload puts files on the branch main in one commit, whose title is summary. It removes none.
// Content that the hub has, even from an upload that never got to its commit, is not sent again,
// and if no file differs there is no commit. report, which may be nil, is called often, from any
// goroutine, and must be fast. Errors are as for [Client.OpenDestination].
func (d *Destination) Upload(ctx context.Context, files []File, summary string, report func(Progress)) (Uploaded, error) {
	out, err := d.begin(report).run(ctx, files, summary)
	if err != nil {
		return Uploaded{}, fmt.Errorf("hub: %s: %w", d.ref.Repo(), err)
	}
	out.URL = d.URL
	return out, nil
}

// upload is one exchange with a repository. It retries and reports as a fetch does.
type upload struct{ *fetch }

func (d *Destination) begin(report func(Progress)) upload {
	if report == nil {
		report = func(Progress) {}
	}
	return upload{&fetch{Client: d.client, environment: d.env, ref: d.ref, report: report}}
}

func (u upload) run(ctx context.Context, files []File, summary string) (Uploaded, error) {
	out := Uploaded{Changed: []string{}}
	all := make([]*localFile, len(files))
	for i, f := range files {
		var err error
		if all[i], err = describe(f); err != nil {
			return out, err
		}
	}
	if err := u.preupload(ctx, all); err != nil {
		return out, err
	}
	var changed []*localFile
	for _, f := range all {
		same, err := f.unchanged(ctx)
		if err != nil {
			return out, err
		}
		if !same {
			changed, out.Changed = append(changed, f), append(out.Changed, f.Name)
			u.progress.Total += f.size
		}
	}
	if len(changed) == 0 {
		return out, nil
	}
	for _, f := range changed {
		sent := true // a small file travels in the commit
		if f.large {
			var err error
			if sent, err = u.sendLarge(ctx, f); err != nil {
				return out, fmt.Errorf("%s: %w", f.Name, err)
			}
		}
		if sent {
			out.Bytes += f.size
		}
		u.progress.Done += f.size
		u.report(u.progress)
	}
	var err error
	out.Commit, err = u.commit(ctx, changed, summary)
	return out, err
}
