package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Limits of retries: the number of attempts in a row without a new byte, the first wait, which then
// doubles, and the longest wait, above which a fetch fails.
const (
	maxTries    = 5
	firstWait   = time.Second
	longestWait = 5 * time.Minute
)

// newHTTP returns the HTTP client that all fetches share.
func newHTTP() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy:                 http.ProxyFromEnvironment,
			DialContext:           (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			TLSHandshakeTimeout:   10 * time.Second,
			ResponseHeaderTimeout: time.Minute,
			ForceAttemptHTTP2:     true,
			IdleConnTimeout:       90 * time.Second,
		},
		CheckRedirect: redirect,
	}
}

// redirect removes the token from redirects to another host: the URL of a content server is signed,
// and Go itself would still send the token to subdomains. It stops a HEAD request at the response
// that describes the file.
func redirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	if first.Method == http.MethodHead && next.Response.Header.Get("X-Linked-Etag") != "" {
		return http.ErrUseLastResponse
	}
	if len(via) >= 10 {
		return errors.New("too many redirects from the Hub")
	}
	if next.URL.Host != first.URL.Host || next.URL.Scheme != first.URL.Scheme {
		next.Header.Del("Authorization")
	}
	return nil
}

// send sends a request, for a range of bytes such as "0-99" unless that is empty. file names the
// requested file in errors; empty: the repository. The response is a success or, to a HEAD request,
// the redirect that describes the file. The caller closes its body.
func (f *fetch) send(ctx context.Context, method, at, file, bytes string) (*http.Response, error) {
	resp, err := f.sendWith(ctx, f.token, method, at, file, bytes)
	if !hasStatus(err, http.StatusUnauthorized) {
		return resp, err
	}
	// The hub refuses an expired token even for a public model, which needs none.
	resp, without := f.sendWith(ctx, "", method, at, file, bytes)
	if errors.Is(without, ErrPermanent) {
		return nil, err
	}
	return resp, without
}

// sendWith is one attempt of [fetch.send], with the given token or none.
func (f *fetch) sendWith(ctx context.Context, token, method, at, file, bytes string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, at, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", "paretopress")
	if file != "" {
		req.Header.Set("Accept-Encoding", "identity") // lengths and ranges must refer to the file itself
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if bytes != "" {
		req.Header.Set("Range", "bytes="+bytes)
	}
	resp, err := f.http.Do(req)
	if err != nil {
		return nil, f.connectionError(ctx, err)
	}
	if resp.StatusCode/100 == 2 || method == http.MethodHead && resp.StatusCode/100 == 3 {
		return resp, nil
	}
	io.Copy(io.Discard, io.LimitReader(resp.Body, 64<<10)) // so that the connection can be reused
	resp.Body.Close()
	return nil, markRefusal(resp, f.responseError(resp, file))
}

// connectionError returns the error for a failed connection.
func (f *fetch) connectionError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if u, ok := errors.AsType[*url.Error](err); ok { // its text has the URL, which may be long and signed
		err = u.Err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the connection was cut")
	}
	return temporaryError{error: fmt.Errorf("%s: %w", f.host, err)}
}

// responseError returns the error for a response that is not a success. The hub may give the reason
// in X-Error-Code.
func (f *fetch) responseError(resp *http.Response, file string) error {
	host := resp.Request.URL.Host
	answer := fmt.Sprintf("%s answers %d", host, resp.StatusCode)
	if text := cmp.Or(resp.Header.Get("X-Error-Message"), http.StatusText(resp.StatusCode)); text != "" {
		answer += fmt.Sprintf(" (%.200s)", text)
	}
	if file != "" {
		answer += " for " + file
	}
	code := resp.Header.Get("X-Error-Code")
	switch status := resp.StatusCode; {
	case status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || status/100 == 5:
		return temporaryError{error: errors.New(answer), after: retryAfter(resp.Header, time.Now())}
	case status == http.StatusRequestedRangeNotSatisfiable:
		return temporaryError{error: errors.New(answer), past: true}
	case host != f.host && file != "" && code == "": // not the hub behind a mirror
		return temporaryError{error: errors.New(answer)} // a signed URL that has expired: the hub gives a new one
	case status == http.StatusUnauthorized && f.token != "":
		return permanentError{statusError{fmt.Errorf("%s: %s", answer, f.tokenRefused()), status}}
	case code == "GatedRepo" && f.token == "":
		return permanentf("the repository is gated: accept its conditions at %s/%s and set HF_TOKEN to a token of that account", f.endpoint, f.ref.Repo())
	case code == "GatedRepo":
		return permanentf("the repository is gated, and the account of the token in %s may not read it: ask for access at %s/%s", f.tokenFrom, f.endpoint, f.ref.Repo())
	case code == "RevisionNotFound":
		return permanentf("there is no revision %s", f.ref.revision())
	case status == http.StatusNotFound && (code == "EntryNotFound" || file != ""):
		return permanentf("revision %s has no file %s", f.ref.revision(), file)
	case status == http.StatusNotFound && f.token == "":
		return permanentf("%s has no such repository, or it is private and HF_TOKEN is not set", f.host)
	case status == http.StatusNotFound:
		return permanentf("%s has no such repository, or the token in %s may not read it", f.host, f.tokenFrom)
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && f.token == "":
		return permanentf("%s: there is no such repository, or it is private: then set HF_TOKEN to a token that may read it", answer)
	case status == http.StatusForbidden:
		return permanentf("%s: the token in %s may not read it", answer, f.tokenFrom)
	}
	return permanentf("%s", answer)
}

// retryAfter returns how long the server asks to wait: Retry-After in seconds or as a date, or the
// time t of an exhausted RateLimit (r=0), which the hub sends.
func retryAfter(h http.Header, now time.Time) time.Duration {
	if v := h.Get("Retry-After"); v != "" {
		if date, err := http.ParseTime(v); err == nil {
			return max(0, date.Sub(now))
		}
		return seconds(v)
	}
	for limit := range strings.SplitSeq(h.Get("RateLimit"), ",") {
		left, wait := "", ""
		for field := range strings.SplitSeq(limit, ";") {
			switch k, v, _ := strings.Cut(strings.TrimSpace(field), "="); k {
			case "r":
				left = v
			case "t":
				wait = v
			}
		}
		if left == "0" {
			return seconds(wait)
		}
	}
	return 0
}

// seconds parses a number of seconds, at most a century. It returns 0 if s is not a number.
func seconds(s string) time.Duration {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(min(n, 100*365*24*3600)) * time.Second
}

// retry calls do until it succeeds or returns an error that is not temporary. do reports whether it
// made progress; after tries failures in a row without progress retry gives up.
func (f *fetch) retry(ctx context.Context, tries int, do func() (progress bool, err error)) error {
	for failed := 0; ; {
		progress, err := do()
		var p temporaryError
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.As(err, &p):
			return err
		}
		if progress {
			failed = 0
		}
		if failed++; failed >= tries {
			if tries > 1 {
				err = temporaryError{error: fmt.Errorf("%w (tried %d times)", p.error, tries)}
			}
			return err
		}
		wait := max(p.after, firstWait<<(failed-1))
		if wait > longestWait {
			return temporaryError{error: fmt.Errorf("%w, and asks to wait for %v", p.error, wait), after: wait}
		}
		f.wait(fmt.Sprintf("%v; trying again in %v", p.error, wait))
		if err := f.sleep(ctx, wait); err != nil {
			return err
		}
		f.wait("")
	}
}

// wait reports what a fetch is waiting for.
func (f *fetch) wait(note string) {
	f.progress.Note = note
	f.report(f.progress)
}
