package tokenfuzz

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/unicode/norm"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

var (
	first = flag.Int("first", 0, "the first seed")
	seeds = flag.Int("seeds", 120, "the number of seeds")
	keep  = flag.String("keep", "", "a directory that gets a copy of each checkpoint")
)

func TestGeneratedCheckpoints(t *testing.T) {
	start := recordedPeers
	if *python != "" {
		start = livePeers
	}
	ask := start(t)
	for seed := *first; seed < *first+*seeds; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { compare(t, seed, ask) })
	}
}

func open(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

// read returns our reading of a model.
func read(t *testing.T, ck *model.Checkpoint, texts []string) reading {
	t.Helper()
	tok, err := ck.Tokenizer()
	require.NoError(t, err)
	v, err := ck.Vocabulary()
	require.NoError(t, err)
	r := reading{EOS: v.EOS, Template: v.ChatTemplate}
	for _, text := range texts {
		r.IDs = append(r.IDs, tok.Encode([]byte(text)))
	}
	if v.AddBOS {
		r.Whole = append(r.Whole, int32(v.BOS))
	}
	r.Whole = append(r.Whole, r.IDs[0]...)
	if v.AddEOS {
		r.Whole = append(r.Whole, int32(v.EOS))
	}
	return r
}

// compare checks one generated checkpoint.
func compare(t *testing.T, seed int, ask peers) {
	c := generate(seed)
	t.Log(strings.Join(c.features, ", "))
	dir, digest := c.write(t)
	if *keep != "" {
		require.NoError(t, os.CopyFS(filepath.Join(*keep, strconv.Itoa(seed)), os.DirFS(dir)))
	}
	ck, out := open(t, dir), t.TempDir()
	q := question{dir, c.loader, filepath.Join(out, "export"), filepath.Join(out, "model.gguf"), c.texts(), nil}
	if reflect.DeepEqual(c.json["normalizer"], object{"type": "NFC"}) {
		q.Normalize = c.words
	}
	_, hfErr := export.HuggingFace(q.Export, ck, nil, export.HFOptions{})
	_, ggufErr := export.GGUF(q.GGUF, ck, nil, export.GGUFOptions{})
	if c.refusal != "" {
		require.ErrorContains(t, hfErr, c.refusal)
		require.ErrorContains(t, ggufErr, c.refusal)
		if _, err := ck.Tokenizer(); errors.Is(err, tokenizer.ErrDamaged) {
			return
		}
		q.Export, q.GGUF = "", ""
	} else {
		require.NoError(t, errors.Join(hfErr, ggufErr))
	}
	if warnings := strings.Join(ck.Warnings(), "\n"); c.warning == "" && warnings != "" || !strings.Contains(warnings, c.warning) {
		t.Errorf("warning: got %q, want one that contains %q, or none if that is empty", warnings, c.warning)
	}

	theirs, ours := ask(t, seed, digest, q), read(t, ck, q.Texts)
	if ours.Template != c.template {
		t.Errorf("template: got %q, want %q", ours.Template, c.template)
	}
	// Only a processor finds some of the templates, and tekken.json names no end token.
	source := theirs.Checkpoint
	if source.Template == "" {
		source.Template = ours.Template
	}
	if c.source == tekkenFile || c.refusal != "" {
		source.EOS = ours.EOS
	}
	c.agree(t, "transformers", q.Texts, ours, source)
	if c.refusal != "" {
		return
	}
	c.otherEnds = c.otherEnds && c.source != tekkenFile
	c.agree(t, "transformers on the export", q.Texts, ours, theirs.Export)
	c.agree(t, "the export", q.Texts, ours, read(t, open(t, q.Export), q.Texts))

	c.otherEnds = false
	notes := strings.Join(ck.GGUFTokenizerNotes(), "\n")
	file := read(t, open(t, q.GGUF), q.Texts)
	c.agree(t, "the GGUF file", q.Texts, c.excuse(ours, file, q.Texts, notes), file)
	// If two tokens, or a token and the white space of another, compete for the same text, our
	// tokenizer follows transformers in a GGUF file too.
	beginsBlank := func(word string) bool { return strings.TrimSpace(word[:1]) == "" }
	if strings.Contains(notes, "overlap") || c.family == "phi3" && slices.ContainsFunc(c.words, beginsBlank) {
		file = c.excuse(file, theirs.GGUF, q.Texts, notes)
	}
	c.agree(t, "llama.cpp", q.Texts, file, theirs.GGUF)
}

// excuse returns a reading that has another one's tokens for the texts that the notes are about.
func (c *checkpoint) excuse(r, other reading, texts []string, notes string) reading {
	r.IDs = slices.Clone(r.IDs)
	for i := range min(len(texts), len(other.IDs)) {
		text := norm.NFC.String(texts[i])
		hasAdded := slices.ContainsFunc(c.words, func(word string) bool { return strings.Contains(text, norm.NFC.String(word)) })
		leadingSpace := texts[i][0] == ' '
		if hasAdded && strings.Contains(notes, "added tokens") || leadingSpace && strings.Contains(notes, "begins with a space") {
			if r.IDs[i] = other.IDs[i]; i == 0 {
				r.Whole = other.Whole
			}
		}
	}
	return r
}

// agree reports the first difference between our reading and another one.
func (c *checkpoint) agree(t *testing.T, name string, texts []string, ours, theirs reading) {
	t.Helper()
	if theirs.Error != "" {
		t.Errorf("%s: %s", name, theirs.Error)
		return
	}
	for i, text := range texts {
		if !slices.Equal(ours.IDs[i], theirs.IDs[i]) {
			t.Errorf("%s: tokens of %q:\n  ours   %v\n  theirs %v", name, text, ours.IDs[i], theirs.IDs[i])
			return
		}
	}
	switch {
	case !c.otherEnds && !slices.Equal(ours.Whole, theirs.Whole):
		t.Errorf("%s: tokens around a text:\n  ours   %v\n  theirs %v", name, ours.Whole, theirs.Whole)
	case ours.EOS != theirs.EOS:
		t.Errorf("%s: end token: ours %d, theirs %d", name, ours.EOS, theirs.EOS)
	case ours.Template != theirs.Template:
		t.Errorf("%s: template: ours %q, theirs %q", name, ours.Template, theirs.Template)
	}
}
