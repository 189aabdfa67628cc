package hub

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// The requests are those of the hub's Python client, huggingface_hub: create_repo,
// _validate_yaml, preupload and create_commit.

// Media types of requests.
const (
	jsonType  = "application/json"
	linesType = "application/x-ndjson"
	lfsType   = "application/vnd.git-lfs+json"
)

// preuploadFiles is the number of files that the hub is asked about at a time.
const preuploadFiles = 256

// create creates the repository unless it exists, and reports whether it has. A visibility is sent
// only if one is asked for, since "private": false overrides an organization's default.
func (u upload) create(ctx context.Context, visibility string) (created bool, err error) {
	request := map[string]any{"name": u.ref.Name, "organization": u.ref.Owner}
	if visibility != "" {
		request["private"] = visibility != Public
	}
	err = u.retry(ctx, maxTries, func() (bool, error) {
		err := u.post(ctx, u.endpoint+"/api/repos/create", jsonType, true, nil, request)
		created = err == nil
		switch {
		case !hasStatus(err, http.StatusConflict):
			return false, err
		case strings.Contains(err.Error(), "conflicting operation"): // the account is creating another one
			return false, temporaryError{error: errors.New(err.Error())}
		}
		return false, nil
	})
	return created, err
}

// CheckCard asks the hub whether it would accept a README.md with this content in a commit, which
// it otherwise says only after all files are sent. If it would not, the error gives its reasons and
// matches [ErrPermanent]; if it does not answer, the error matches [ErrTemporary]. A hub that
// cannot be asked, such as a mirror without this address, has no objection.
func (c *Client) CheckCard(ctx context.Context, content []byte) error {
	env, err := readEnvironment(c.getenv)
	if err != nil || env.offline || env.token == "" {
		return nil // OpenDestination names the cause
	}
	u := (&Destination{client: c, env: env}).begin(nil)
	err = u.call(ctx, u.endpoint+"/api/validate-yaml", jsonType, nil, map[string]any{"content": string(content), "repoType": "model"})
	if err == nil || errors.Is(err, ErrPermanent) && !hasStatus(err, http.StatusBadRequest) {
		return nil
	}
	return fmt.Errorf("hub: %s: %w", cardFile, err)
}

// renewToken reads the token again. An upload can outlast a token, and whoever renews one writes
// the new one to the same file.
func (u upload) renewToken() {
	if env, err := readEnvironment(u.getenv); err == nil && env.token != "" && env.endpoint == u.endpoint {
		u.token, u.tokenFrom = env.token, env.tokenFrom
	}
}

// preupload asks the hub how it takes each file, and what it has under that name.
func (u upload) preupload(ctx context.Context, files []*localFile) error {
	for some := range slices.Chunk(files, preuploadFiles) {
		var asked []map[string]any
		for _, f := range some {
			asked = append(asked, map[string]any{"path": f.Name, "size": f.size, "sample": base64.StdEncoding.EncodeToString(f.sample)})
		}
		type verdict struct {
			Path   string `json:"path"`
			Mode   string `json:"uploadMode"`
			Ignore bool   `json:"shouldIgnore"`
			ID     string `json:"oid"`
		}
		var answer struct {
			Files []verdict `json:"files"`
		}
		if err := u.call(ctx, u.branchURL("preupload"), jsonType, &answer, map[string]any{"files": asked}); err != nil {
			return err
		}
		for _, f := range some {
			at := slices.IndexFunc(answer.Files, func(v verdict) bool { return v.Path == f.Name && (v.Mode == "lfs" || v.Mode == "regular") })
			if at < 0 {
				return permanentf("%s sent an invalid Hub response: it does not say how to upload %s", u.host, f.Name)
			}
			v := answer.Files[at]
			if v.Ignore {
				return permanentf("the repository's .gitignore excludes %s: remove that rule", f.Name)
			}
			f.large, f.remote = v.Mode == "lfs" && f.size > 0, v.ID // the storage takes no empty files
		}
	}
	return nil
}

// commit commits files, of which the large ones have been sent, and returns the commit.
func (u upload) commit(ctx context.Context, files []*localFile, summary string) (string, error) {
	line := func(key string, value map[string]any) any { return map[string]any{"key": key, "value": value} }
	lines := []any{line("header", map[string]any{"summary": summary, "description": ""})}
	for _, f := range files {
		if f.large {
			lines = append(lines, line("lfsFile", map[string]any{"path": f.Name, "algo": "sha256", "oid": f.SHA256, "size": f.size}))
			continue
		}
		if err := f.verify(ctx); err != nil {
			return "", err
		}
		content, err := os.ReadFile(f.Path)
		if err != nil {
			return "", err
		}
		lines = append(lines, line("file", map[string]any{"path": f.Name, "encoding": "base64", "content": base64.StdEncoding.EncodeToString(content)}))
	}
	var answer struct {
		Commit string `json:"commitOid"`
	}
	// If only the answer was lost, the second commit sets the same files to the same content.
	err := u.call(ctx, u.branchURL("commit"), linesType, &answer, lines...)
	if err == nil && !commitHash.MatchString(answer.Commit) {
		err = permanentf("%s sent an invalid Hub response: it names no commit", u.host)
	}
	return answer.Commit, err
}

// branchURL returns the address of an operation of the API on the branch main.
func (u upload) branchURL(operation string) string {
	return fmt.Sprintf("%s/api/models/%s/%s/%s", u.endpoint, u.ref.Repo(), operation, mainBranch)
}

// call is [upload.post] with the token, repeated while its error is temporary.
func (u upload) call(ctx context.Context, at, mediaType string, answer any, values ...any) error {
	return u.retry(ctx, maxTries, func() (bool, error) { return false, u.post(ctx, at, mediaType, true, answer, values...) })
}

// post sends values as JSON, one on each line, and decodes the response into answer unless that is
// nil. With authorize the token goes along, but only if the address is the hub's own: some
// addresses come from the hub's answers and lead to other hosts.
func (u upload) post(ctx context.Context, at, mediaType string, authorize bool, answer any, values ...any) error {
	var body bytes.Buffer
	for _, v := range values {
		if err := json.NewEncoder(&body).Encode(v); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, at, &body)
	if err != nil {
		return u.badAddress()
	}
	req.Header.Set("Content-Type", mediaType)
	if mediaType == lfsType {
		req.Header.Set("Accept", lfsType)
	}
	if authorize && req.URL.Host == u.host && strings.HasPrefix(u.endpoint, req.URL.Scheme+"://") {
		u.renewToken()
		req.Header.Set("Authorization", "Bearer "+u.token)
	}
	_, data, err := u.exchange(req)
	if err == nil && answer != nil && json.Unmarshal(data, answer) != nil {
		return permanentf("%s sent an invalid Hub response: %s gives no JSON", u.host, req.URL.Path)
	}
	return err
}

// badAddress is the error for an address from the hub that cannot be parsed. It does not repeat the
// address, which is signed.
func (u upload) badAddress() error {
	return permanentf("%s sent an invalid Hub response: it gives an address that is not a URL", u.host)
}

// exchange sends a request and returns the header and the body of a response that is a success.
func (u upload) exchange(req *http.Request) (http.Header, []byte, error) {
	req.Header.Set("User-Agent", "paretopress")
	resp, err := u.http.Do(req)
	if err != nil {
		return nil, nil, u.connectionError(req.Context(), err)
	}
	defer func() { _ = resp.Body.Close() }()
	silent := time.AfterFunc(u.stall, func() { _ = resp.Body.Close() })
	defer silent.Stop()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxList))
	if err != nil {
		return nil, nil, u.connectionError(req.Context(), err)
	}
	if resp.StatusCode/100 != 2 {
		return nil, nil, u.refusal(resp, data)
	}
	return resp.Header, data, nil
}

// refusal returns the error for a response that is not a success, with the reason that it gives.
func (u upload) refusal(resp *http.Response, body []byte) error {
	var reason struct {
		Error, Message string
		Errors         []struct{ Message string } // in a card
	}
	_ = json.Unmarshal(body, &reason) // storage servers answer in XML
	var faults []string
	for _, e := range reason.Errors {
		faults = append(faults, fmt.Sprintf("%.140s", e.Message)) // one may list every licence
	}
	status := resp.StatusCode
	answer := fmt.Sprintf("%s answers %d (%.300s)", resp.Request.URL.Host, status,
		cmp.Or(strings.Join(faults, "; "), reason.Error, reason.Message, resp.Header.Get("X-Error-Message"), http.StatusText(status)))
	authorized := resp.Request.Header.Get("Authorization") != ""
	switch {
	case status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || status/100 == 5:
		return temporaryError{error: errors.New(answer), after: retryAfter(resp.Header, time.Now())}
	case authorized && status == http.StatusUnauthorized:
		answer += ": " + u.tokenRefused()
	case authorized && status == http.StatusForbidden:
		answer += fmt.Sprintf(": check the owner's name, and that the token in %s may write there", u.tokenFrom)
	}
	return permanentError{statusError{errors.New(answer), status}}
}

// statusError is a refusal with its HTTP status.
type statusError struct {
	error
	status int
}

// hasStatus reports whether err is a refusal with one of the given HTTP statuses.
func hasStatus(err error, statuses ...int) bool {
	var s statusError
	return errors.As(err, &s) && slices.Contains(statuses, s.status)
}
