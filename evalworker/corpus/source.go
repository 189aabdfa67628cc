package corpus

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"slices"

	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/generaltext"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/model"
)

// The text used with the builtin model when a job names none. The model was not trained on this
// seed, and the text gives about fifty held-out windows of 512 tokens.
const (
	builtinSeed  = 1 << 40
	builtinBytes = 256 << 10
)

// maxText is the maximum size of a text in bytes, which is held in memory.
const maxText = 2 << 30

// Reading is the way in which texts are read and cut into windows. A run or a training keeps the
// one that it began with, so that its numbers stay comparable.
type Reading int

// The ways, of which the last is in use.
const (
	// AsBytes takes the bytes of files as they are. Windows have no begin-of-text tokens.
	AsBytes Reading = iota
	// AsText decodes texts, recognises JSON by its content and follows links. Windows begin as the
	// model expects.
	AsText
	// AsTurns learns from every answer of a conversation, also where the chat template formats earlier
	// ones otherwise than the last one, and knows calls of tools.
	AsTurns
	// AsRows reads the rows of spreadsheets, and system prompts and earlier turns beside a
	// conversation. Patterns know **.
	AsRows
	// AsLists reads lists in YAML, and JSON lines after comments or in a block of Markdown whatever
	// the file is called.
	AsLists
	// AsVisible also skips the system files whose names begin with no dot, such as desktop.ini.
	AsVisible
	Latest = AsVisible
)

// Source is a text with its digest and the name that errors use for it.
type Source struct {
	Name    string
	Data    []byte   // of a single text, in UTF-8
	Records []Record // of a text in JSON or a table, instead of Data
	Parts   []Source // of several
	Digest  string   // SHA-256 of the files
	Reading Reading
}

// Read reads the texts that a job names, see [jobs.Texts], or returns the builtin model's text if
// name is empty. If want is not empty, the text must have that SHA-256 digest.
func Read(name, want string) (Source, error) { return Latest.Read(name, want) }

// Read is like the function [Read].
func (r Reading) Read(name, want string) (Source, error) {
	s := Source{Name: name, Reading: r}
	if name == "" {
		s.Name, s.Data = "builtin", builtin.Text(builtinSeed, builtinBytes)
		s.Digest = digest(s.Data)
	} else {
		names := jobs.Texts(name)
		for _, name := range names {
			part, err := r.readFiles(name)
			if err != nil {
				return s, fault.Job("--text: %w", err)
			}
			s.Parts = append(s.Parts, part)
		}
		if len(names) == 1 {
			s, s.Name = s.Parts[0], name
			s.Parts = nil
		} else {
			for _, p := range s.Parts {
				s.Digest += p.Digest
			}
			s.Digest = digest([]byte(s.Digest))
		}
	}
	if want != "" && want != s.Digest {
		return s, fault.Mark(fault.ErrChanged, fmt.Errorf("text %s has SHA-256 %.12s, want %.12s", s.Name, s.Digest, want))
	}
	return s, nil
}

// longText is the size in bytes from which a text is not read whole for a few windows.
const longText = 32 << 20

// ReadFirst reads a text as [Read] does, of a long file only a beginning of at least so many
// tokens, which has no digest.
func ReadFirst(name string, tokens int) (Source, error) {
	info, err := os.Stat(name)
	size := leastBytes + 8*firstBytes*int64(tokens)
	if err != nil || tokens <= 0 || !info.Mode().IsRegular() || info.Size() < max(longText, 2*size) {
		return Read(name, "")
	}
	f, err := os.Open(name)
	if err != nil {
		return Source{}, fault.Job("--text: %w", err)
	}
	defer func() { _ = f.Close() }()
	data := make([]byte, size)
	if _, err := io.ReadFull(f, data); err != nil {
		return Source{}, fault.Job("--text: %s: %w", name, err)
	}
	text, err := plaintext.Decode(data)
	if prose := (ErrProse{}); err == nil && !Latest.needsRecords(name) && !isYAML(name) {
		lines := text
		if end := bytes.LastIndexByte(text, '\n'); end >= 0 && json.Valid(firstEntry(text)) {
			lines = text[:end] // half a line would make prose of JSON lines
		}
		if _, err := Records(name, lines); errors.As(err, &prose) {
			return Source{Name: name, Data: text, Reading: Latest}, nil
		}
	}
	return Read(name, "") // which says what is wrong, or reads JSON
}

// digest returns the SHA-256 of a text.
func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// readFiles reads the text that a part of --text names, see [find].
func (r Reading) readFiles(name string) (_ Source, err error) {
	s := Source{Name: name, Reading: r}
	if jobs.IsGeneralText(name) {
		s.Digest = digest(generaltext.Text)
		s.Records, err = r.Records(name, generaltext.Text)
		return s, err
	}
	files, err := r.find(name)
	if err != nil {
		return s, err
	}
	size := int64(0)
	for _, f := range files {
		if size += f.size; size > maxText && r >= AsText {
			return s, fmt.Errorf("%s has more than %d GB; take a part of it, as with head -c 1G", name, maxText>>30)
		}
	}
	sum := joined{Hash: sha256.New()}
	single := len(files) == 1 && files[0].path == name // whose last line may have no end
	isJSON := false
	var texts []Record
	for _, f := range files {
		data, err := os.ReadFile(f.path)
		if err != nil {
			return s, err
		}
		text, records, err := r.entries(f, data, single)
		if r >= AsRows && !single && (err != nil && isMedia(data) || f.inside && hasExt(f.path, ".svg")) {
			continue // in a folder of documentation
		}
		if err != nil {
			if usual := usualPattern(name, files, f); f.inside && usual != "" {
				err = fmt.Errorf("%w; to leave it out, name the texts with a pattern, such as '%s'", err, usual)
			}
			return s, err
		}
		if single {
			s.Digest = digest(data)
		} else {
			sum.add(data)
		}
		found := []Record{{Place: f.path}}
		if data = text; records != nil {
			isJSON, found = true, records
		}
		switch {
		case single:
			s.Data = data
		case data != nil:
			if s.Data = append(s.Data, data...); !bytes.HasSuffix(s.Data, []byte("\n")) {
				s.Data = append(s.Data, '\n')
			}
			found[0].Text = string(data)
		}
		texts = append(texts, found...)
	}
	if texts == nil && len(files) > 0 {
		return s, fmt.Errorf("%s contains images or other media, but no text files", name)
	}
	if isJSON {
		s.Data, s.Records = nil, texts
	}
	if !single {
		s.Digest = hex.EncodeToString(sum.Sum(nil))
	}
	return s, nil
}

// entries returns the text in a file or, if it is in JSON or a table, its records instead. single
// says that no other file belongs to the text.
func (r Reading) entries(f found, data []byte, single bool) (text []byte, records []Record, err error) {
	if r == AsBytes {
		if at := bytes.IndexByte(data, 0); at >= 0 && !single {
			return nil, nil, fmt.Errorf("%s is not a text file: it has a NUL at byte %d", f.path, at)
		}
		return data, nil, nil
	}
	if text, err = r.decode(f.path, data); err != nil {
		return nil, nil, err
	}
	records, err = reader{Reading: r, among: !single}.records(f.path, text)
	prose, unknown := ErrProse{}, errFields{}
	switch {
	case err == nil:
		return nil, records, nil
	case errors.As(err, &prose) && !r.needsRecords(f.path):
		return text, nil, nil
	case errors.As(err, &unknown) && unknown.alone && f.inside: // a text too, such as settings among programs
		return text, nil, nil
	}
	return nil, nil, err
}

// needsRecords reports whether a file must have records by its name.
func (r Reading) needsRecords(name string) bool {
	return named(name) || r >= AsRows && IsTable(name)
}

// joined is the digest of texts that are joined, each with the end of its last line.
type joined struct {
	hash.Hash
	last byte
}

func (j *joined) add(text []byte) {
	if len(text) > 0 {
		j.last = text[len(text)-1]
	}
	j.Write(text)
	if j.last != '\n' {
		j.Write([]byte("\n"))
		j.last = '\n'
	}
}

// decode returns the text of a file.
func (r Reading) decode(path string, data []byte) ([]byte, error) {
	data, err := plaintext.Decompress(data, maxText)
	switch {
	case err != nil:
	case r >= AsRows && IsTable(path):
		data, err = plaintext.DecodeSheet(data)
	default:
		data, err = plaintext.Decode(data)
	}
	if err != nil && hasExt(path, ".xlsx", ".xlsm", ".xls", ".ods") {
		err = fmt.Errorf("%w; save its table as CSV", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

// JSON reports whether some of the text is in JSON or a table, so that each of its records is an
// example.
func (s Source) JSON() bool {
	return s.Records != nil || slices.ContainsFunc(s.Parts, Source.JSON)
}

// ForRun splits a job's text into windows, and returns the split with the texts it was made from.
func ForRun(ck *model.Checkpoint, job jobs.Run) (s Split, text, heldOut Source, err error) {
	return Latest.ForRun(ck, job)
}

// ForRun is like the function [ForRun].
func (r Reading) ForRun(ck *model.Checkpoint, job jobs.Run) (s Split, text, heldOut Source, err error) {
	if text, err = r.Read(job.Text, job.TextDigest); err != nil {
		return s, text, heldOut, err
	}
	if text, err = text.InKeptLanguages(ck); err != nil {
		return s, text, heldOut, err
	}
	all, err := text.Cut(ck, job.SeqLen, job.MaxWindows)
	if err != nil {
		return s, text, heldOut, err
	}
	if s, err = Divide(text.Name, all, job.SeqLen); err != nil {
		return s, text, heldOut, fault.Mark(fault.ErrJob, err)
	}
	if job.HeldOutText != "" {
		if heldOut, err = r.Read(job.HeldOutText, job.HeldOutTextDigest); err != nil {
			return s, text, heldOut, err
		}
		if s.HeldOut, err = heldOut.Cut(ck, job.SeqLen, job.MaxWindows); err != nil {
			return s, text, heldOut, err
		}
		if s.HeldOut.Len() < minHeldOut {
			err = fault.Job("held-out text %s gives %d windows of --seq-len %d, want at least %d", heldOut.Name, s.HeldOut.Len(), job.SeqLen, minHeldOut)
			return s, text, heldOut, err
		}
	}
	s.Calibration = s.Calibration.First(max(1, int(job.CalibrationTokens/int64(job.SeqLen))))
	return s, text, heldOut, nil
}
