package hub

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// defaultEndpoint is the URL of the hub unless HF_ENDPOINT is set.
const defaultEndpoint = "https://huggingface.co"

// tokenVariable holds the token, unless a file does.
const tokenVariable = "HF_TOKEN"

// environment holds the settings from the standard variables.
type environment struct {
	endpoint  string // URL without a trailing slash
	host      string // of endpoint
	cache     string // folder
	token     string // empty: none
	tokenFrom string // variable or file with the token
	offline   bool
}

// readEnvironment reads the variables, and the token's file if necessary.
func readEnvironment(getenv func(string) string) (environment, error) {
	home, homeless := cmp.Or(getenv("HOME"), getenv("USERPROFILE")), false
	expand := func(p string) string {
		if p == "~" || strings.HasPrefix(p, "~/") {
			homeless = homeless || home == ""
			p = home + p[1:]
		}
		return os.Expand(p, func(name string) string { return cmp.Or(getenv(name), "$"+name) })
	}
	hf := cmp.Or(getenv("HF_HOME"), cmp.Or(getenv("XDG_CACHE_HOME"), "~/.cache")+"/huggingface")
	e := environment{
		endpoint: strings.TrimRight(cmp.Or(getenv("HF_ENDPOINT"), defaultEndpoint), "/"),
		offline:  isTrue(cmp.Or(getenv("HF_HUB_OFFLINE"), getenv("TRANSFORMERS_OFFLINE"))),
		token:    strings.TrimSpace(cmp.Or(getenv(tokenVariable), getenv("HUGGING_FACE_HUB_TOKEN"))), tokenFrom: tokenVariable,
	}
	u, err := url.Parse(e.endpoint)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return e, permanentf("HF_ENDPOINT: %q is not an http or https URL", e.endpoint)
	}
	e.host = u.Host
	if e.cache, err = filepath.Abs(expand(cmp.Or(getenv("HF_HUB_CACHE"), getenv("HUGGINGFACE_HUB_CACHE"), hf+"/hub"))); err != nil {
		return e, err
	}
	if homeless { // the cache must not come into the current folder
		return e, permanentf("there is no place for the cache, since HOME is not set: name one with HF_HOME")
	}
	if isTrue(getenv("HF_HUB_DISABLE_IMPLICIT_TOKEN")) {
		e.token = ""
		return e, nil
	}
	if e.token == "" {
		e.tokenFrom = expand(cmp.Or(getenv("HF_TOKEN_PATH"), hf+"/token"))
		if homeless {
			return e, nil
		}
		b, err := os.ReadFile(e.tokenFrom)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return e, fmt.Errorf("the token's file: %w", err)
		}
		e.token = strings.TrimSpace(string(b))
	}
	if strings.ContainsFunc(e.token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return e, permanentf("%s contains more than one word, which is not a token", e.tokenFrom)
	}
	return e, nil
}

// tokenRefused says that the hub does not accept the token, and how to get one that it does. The
// token of `hf auth login` expires, and only the Python client can renew it.
func (e environment) tokenRefused() string {
	if e.tokenFrom == tokenVariable {
		return fmt.Sprintf("the token in %s is not accepted: if it has expired, make a new one at %s/settings/tokens", e.tokenFrom, e.endpoint)
	}
	return fmt.Sprintf("the token in %s is not accepted: a login expires after 30 days, and `hf auth whoami` or `hf auth login` renews it; "+
		"for unattended jobs set HF_TOKEN to a token from %s/settings/tokens", e.tokenFrom, e.endpoint)
}

// throughEndpoint returns an address from one of the hub's answers with HF_ENDPOINT in place of the
// hub's own name, which a proxy leaves in the answers that it passes on.
func (e environment) throughEndpoint(address string) string {
	if path, ok := strings.CutPrefix(address, defaultEndpoint+"/"); ok && !strings.HasPrefix(address, e.endpoint+"/") {
		return e.endpoint + "/" + path
	}
	return address
}

// isTrue reports whether a variable is set to true, by the rules of the Python client.
func isTrue(v string) bool {
	return slices.Contains([]string{"1", "ON", "YES", "TRUE"}, strings.ToUpper(v))
}
