package hub

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Names of the files of a model in Hugging Face's layout.
const (
	configFile  = "config.json"
	weightsFile = "model.safetensors"
	indexFile   = "model.safetensors.index.json"
)

// extraFiles are the optional files of a model.
var extraFiles = []string{
	"added_tokens.json", "chat_template.jinja", "chat_template.json", "generation_config.json", "special_tokens_map.json", "tokenizer.json", "tokenizer.model", "tokenizer_config.json",
}

// settingsFiles are further optional files, with the settings of quantization tools and of
// processors. A cached snapshot is complete without them, since earlier versions did not fetch them.
var settingsFiles = []string{
	"hf_quant_config.json", "quant_config.json", "quantization_config.json", "quantize_config.json",
	"processor_config.json", "preprocessor_config.json", "video_preprocessor_config.json",
}

// LicenseFiles are the names, as patterns of package path, of the files that licences ask to be
// passed on with a model. Lower-case names are spelled out, since license.key may be a secret.
var LicenseFiles = []string{
	"LICEN[CS]E*", "MODEL_LICEN[CS]E*", "[Ll]icen[cs]e", "[Ll]icen[cs]e.md", "[Ll]icen[cs]e.txt", "COPYING*", "NOTICE*", "Notice", "Notice.txt", "USE_POLICY*", "THIRD[_\\-]PARTY[_\\-]NOTICES*", "THIRD[_\\-]PARTY[_\\-]LICEN[CS]E*",
}

// cardFile is the name of a model's card.
const cardFile = "README.md"

// describes reports whether a file is the card or a licence, on which no computation depends.
func describes(name string) bool { return name == cardFile || matches(name, LicenseFiles...) }

// matches reports whether a file that is safe to store has one of some patterns.
func matches(name string, patterns ...string) bool {
	return isLocal(name) && slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // the patterns are well-formed
		return ok
	})
}

// slowFiles are the tokenizer of a model without tokenizer.json.
var slowFiles = []string{"vocab.json", "merges.txt", "tekken.json"}

// wanted reports whether a model needs a file, weights aside.
func (l listing) wanted(name string) bool {
	return describes(name) || matches(name, "tokenizer*.json", "additional_chat_templates/*.jinja", "adapter_config.json") ||
		slices.Contains(extraFiles, name) || slices.Contains(settingsFiles, name) ||
		slices.Contains(slowFiles, name) && !l.has("tokenizer.json")
}

// Companions returns the names, as patterns of package path, of the files of a folder beside its
// configuration and weights that a job may read: tokenizer, templates, sampling settings, card and
// licences.
func Companions() []string {
	return slices.Concat(extraFiles, settingsFiles, slowFiles, LicenseFiles,
		[]string{cardFile, "additional_chat_templates/*.jinja"})
}

// maxList and maxIndex are the largest accepted sizes of a repository's file list and of an index,
// in bytes.
const (
	maxList  = 64 << 20
	maxIndex = 64 << 20
)

// listing is the hub's description of a revision.
type listing struct {
	Commit   string `json:"sha"`
	Private  bool   `json:"private"`
	Siblings []struct {
		Name string `json:"rfilename"`
	} `json:"siblings"`
}

// names returns the names of the files, in the hub's order.
func (l listing) names() (names []string) {
	for _, s := range l.Siblings {
		names = append(names, s.Name)
	}
	return names
}

func (l listing) has(name string) bool {
	for _, s := range l.Siblings {
		if s.Name == name {
			return true
		}
	}
	return false
}

// withSuffix lists the files whose names end in suffix, sorted.
func (l listing) withSuffix(suffix string) []string {
	names := slices.DeleteFunc(l.names(), func(name string) bool { return !strings.HasSuffix(strings.ToLower(name), suffix) })
	slices.Sort(names)
	return names
}

// list asks the hub for the commit of the reference's revision and its files.
func (f *fetch) list(ctx context.Context, tries int) (listing, error) {
	var l listing
	at := fmt.Sprintf("%s/api/models/%s/revision/%s", f.endpoint, f.ref.Repo(), url.PathEscape(f.ref.revision()))
	err := f.retry(ctx, tries, func() (bool, error) {
		resp, err := f.send(ctx, http.MethodGet, at, "", "")
		if err != nil {
			return false, err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(io.LimitReader(resp.Body, maxList+1))
		if err != nil {
			return false, f.connectionError(ctx, err)
		}
		l = listing{}
		if err := json.Unmarshal(body, &l); err != nil || len(body) > maxList || !commitHash.MatchString(l.Commit) {
			return false, permanentf("%s sent an invalid Hub response: no commit and list of files", at)
		}
		return false, nil
	})
	if err == nil && f.ref.Pinned() && l.Commit != f.ref.Revision {
		err = permanentf("%s returned commit %s instead of commit %s", f.host, l.Commit, f.ref.Revision)
	}
	return l, err
}

// choose returns the files of a revision that a reference needs, except the weights of a model in
// Hugging Face's layout.
func (l listing) choose(ref Ref) ([]string, error) {
	gguf := l.withSuffix(".gguf")
	if ref.File != "" {
		missing := slices.IndexFunc(fileParts(ref.File), func(name string) bool { return !l.has(name) })
		switch {
		case missing < 0:
			return append(slices.DeleteFunc(l.withSuffix(""), func(name string) bool { return !describes(name) }), fileParts(ref.File)...), nil
		case l.has(ref.File):
			return nil, notFoundf("revision %s has %s, but not the part %s", ref.revision(), ref.File, fileParts(ref.File)[missing])
		case len(gguf) > 0:
			return nil, notFoundf("revision %s has no file %s; it has %s", ref.revision(), ref.File, firstNames(gguf))
		}
		return nil, notFoundf("revision %s has no file %s", ref.revision(), ref.File)
	}
	switch weights := l.has(weightsFile) || l.has(indexFile); {
	case !weights && len(gguf) > 0:
		ref.File = gguf[0]
		return nil, permanentf("it has GGUF files (%s) and no %s: name one of them, as %s", firstNames(gguf), weightsFile, ref)
	case !weights && len(l.withSuffix(".bin")) > 0:
		return nil, permanentf("it has no %s, and %s cannot be read: convert it to safetensors", weightsFile, firstNames(l.withSuffix(".bin")))
	case !weights:
		return nil, notFoundf("revision %s has neither %s nor %s", ref.revision(), weightsFile, indexFile)
	case !l.has(configFile):
		return nil, notFoundf("revision %s has no %s", ref.revision(), configFile)
	}
	names := []string{configFile}
	for _, name := range l.names() {
		if l.wanted(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if l.has(indexFile) {
		names = append(names, indexFile)
	}
	return names, nil
}

// partName matches the files of a GGUF model in several parts.
var partName = regexp.MustCompile(`^(.*)-(\d{5})-of-(\d{5})\.gguf$`)

// fileParts returns the files of the model to which a GGUF file belongs: all its parts, or itself.
func fileParts(name string) []string {
	m := partName.FindStringSubmatch(name)
	if m == nil {
		return []string{name}
	}
	count, _ := strconv.Atoi(m[3]) // five digits
	parts := make([]string, count)
	for i := range parts {
		parts[i] = fmt.Sprintf("%s-%05d-of-%s.gguf", m[1], i+1, m[3])
	}
	if !slices.Contains(parts, name) {
		return []string{name}
	}
	return parts
}

// firstNames joins the first few names.
func firstNames(names []string) string {
	const most = 4
	if n := len(names); n > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), n-most)
	}
	return strings.Join(names, ", ")
}

// readIndex reads the names of the weight files from an index.
func readIndex(name string) ([]string, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var index struct {
		WeightMap map[string]string `json:"weight_map"`
	}
	base := filepath.Base(name)
	if err := json.NewDecoder(io.LimitReader(file, maxIndex)).Decode(&index); err != nil {
		return nil, fmt.Errorf("%s: %w", base, err)
	}
	shards := slices.Compact(slices.Sorted(maps.Values(index.WeightMap)))
	if len(shards) == 0 {
		return nil, fmt.Errorf("%s lists no weights", base)
	}
	for _, s := range shards {
		if !isLocal(s) || s != path.Base(s) || !strings.HasSuffix(s, ".safetensors") {
			return nil, fmt.Errorf("%s: %q is not the name of a safetensors file beside it", base, s)
		}
	}
	return shards, nil
}
