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

// MaxFileBytes is the size of the largest file that the hub takes:
// https://huggingface.co/docs/hub/storage-limits
const MaxFileBytes = 500e9

// Who can see a repository.
const (
	Public  = "public"
	Private = "private" // only its owner, or the members of its organization
)

// Destination is a repository of the hub that the token may write to.
type Destination struct {
	URL     string   // of its page
	Private bool     // only its owner sees it
	Created bool     // it did not exist before it was opened
	Files   []string // on its branch main when it was opened

	client *Client
	env    environment
	ref    Ref
}

// Visibility returns [Public] or [Private], as the hub has last told it.
func (d *Destination) Visibility() string {
	if d.Private {
		return Private
	}
	return Public
}

// ErrVisibility matches the refusal of a repository that is public where a private one is wanted,
// or the other way round.
var ErrVisibility = errors.New("which was not asked for")

// OpenDestination creates a model repository unless it exists, and checks that the token may write
// to it. It must have the visibility, [Public] or [Private]; with "" it may have either, and the
// owner's default on the hub decides for a new one. It never changes the visibility of a
// repository. Errors are one line that names the repository and the cure, and match [ErrPermanent]
// or [ErrTemporary].
func (c *Client) OpenDestination(ctx context.Context, ref Ref, visibility string) (*Destination, error) {
	d := &Destination{client: c, ref: ref}
	if err := d.open(ctx, visibility); err != nil {
		return nil, fmt.Errorf("hub: %s: %w", ref.Repo(), err)
	}
	return d, nil
}

func (d *Destination) open(ctx context.Context, visibility string) (err error) {
	switch d.env, err = readEnvironment(d.client.getenv); {
	case err != nil:
		return err
	case d.env.offline:
		return permanentf("HF_HUB_OFFLINE is set: unset it to upload")
	case d.env.token == "":
		return permanentf("there is no token: set HF_TOKEN to a token with write access, from %s/settings/tokens", d.env.endpoint)
	}
	u := d.begin(nil)
	var refused error
	d.Created, refused = u.create(ctx, visibility)
	// A token that is limited to one repository may write to it, but not ask to create it. Nor may
	// an account that has used up its quota.
	if refused != nil && !hasStatus(refused, http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusForbidden) {
		return refused
	}
	l, err := u.list(ctx, maxTries)
	if refused != nil && errors.Is(err, ErrPermanent) {
		return refused
	}
	if err != nil {
		return err
	}
	d.URL, d.Private = d.env.endpoint+"/"+d.ref.Repo(), l.Private
	if visibility != "" && visibility != d.Visibility() {
		return permanentError{fmt.Errorf("the repository is %s, %w: make it %s at %s/settings, or choose another name", d.Visibility(), ErrVisibility, visibility, d.URL)}
	}
	d.Files = l.names()
	// The first request of an upload changes nothing, but needs the right to write.
	return u.preupload(ctx, []*localFile{{File: File{Name: cardFile}}})
}

// checkVisibility asks the hub again who can see the repository, since hours may have passed. It
// fails for one that was private and is now public.
func (d *Destination) checkVisibility(ctx context.Context, u upload) error {
	u.renewToken()
	l, err := u.list(ctx, maxTries)
	if err != nil {
		return err
	}
	if d.Private && !l.Private {
		return permanentf("the repository was private and is public now, so nothing was committed: check %s/settings, and repeat the command", d.URL)
	}
	d.Private = l.Private
	return nil
}

// Uploaded describes a finished upload.
type Uploaded struct {
	URL     string   `json:"url"`              // of the repository's page
	Commit  string   `json:"commit,omitempty"` // empty: the repository had all files as they are
	Changed []string `json:"changed"`          // names of the files in the commit
	Bytes   int64    `json:"sent_bytes"`       // of the files that the hub did not have

	Visibility string `json:"visibility"` // of the repository: [Public] or [Private]
}

// Upload puts files on the branch main in one commit, whose title is summary. It removes none.
// Content that the hub has, even from an upload that never got to its commit, is not sent again,
// and if no file differs there is no commit. report, which may be nil, is called often, from any
// goroutine, and must be fast. A repository that was private when it was opened gets no commit if
// it has become public. Errors are as for [Client.OpenDestination].
func (d *Destination) Upload(ctx context.Context, files []File, summary string, report func(Progress)) (Uploaded, error) {
	out, err := d.begin(report).run(ctx, d, files, summary)
	if err != nil {
		return Uploaded{}, fmt.Errorf("hub: %s: %w", d.ref.Repo(), err)
	}
	out.URL, out.Visibility = d.URL, d.Visibility()
	return out, nil
}

// upload is one exchange with a repository. It retries and reports as a fetch does.
type upload struct{ *fetch }

func (d *Destination) begin(report func(Progress)) upload {
	f := d.client.newFetch(d.ref, report)
	f.environment = d.env
	return upload{f}
}

func (u upload) run(ctx context.Context, d *Destination, files []File, summary string) (Uploaded, error) {
	out := Uploaded{Changed: []string{}}
	all := make([]*localFile, len(files))
	for i, f := range files {
		var err error
		if all[i], err = describe(f); err != nil {
			return out, err
		}
	}
	if err := d.checkVisibility(ctx, u); err != nil {
		return out, err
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
	err := d.checkVisibility(ctx, u)
	if err != nil {
		return out, err
	}
	out.Commit, err = u.commit(ctx, changed, summary)
	return out, err
}
