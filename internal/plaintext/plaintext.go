// Package plaintext reads the bytes of text files as people have them: UTF-8 with or without a
// byte-order mark, or UTF-16 with one, and tables also as Excel saves them. Whatever else a file
// holds is an error that names it, since a model's tokenizer would make tokens of anything.
//
// What a text means, such as JSON or YAML, belongs to the package that reads it.
package plaintext

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

// Byte-order marks.
var (
	markUTF8    = []byte("\ufeff")
	markUTF16LE = []byte{0xff, 0xfe}
	markUTF16BE = []byte{0xfe, 0xff}
	markUTF32LE = []byte{0xff, 0xfe, 0, 0}
	markUTF32BE = []byte{0, 0, 0xfe, 0xff}
)

// Beginnings of compressed files that [Decompress] reads.
var (
	magicGzip = []byte{0x1f, 0x8b}
	magicZstd = []byte{0x28, 0xb5, 0x2f, 0xfd}
)

// others are files of other kinds, by their first bytes.
var others = []struct{ magic, name string }{
	{string(magicGzip), "compressed by gzip"},
	{string(magicZstd), "compressed by zstd"},
	{"\xfd7zXZ\x00", "compressed by xz"},
	{"BZh", "compressed by bzip2"},
	{"7z\xbc\xaf\x27\x1c", "a 7z archive"},
	{"PK\x03\x04", "a zip archive, such as a Word, NumPy or PyTorch file"},
	{"%PDF-", "a PDF file"},
	{"{\\rtf", "a document in RTF"},
	{"\xd0\xcf\x11\xe0", "a document of an old version of Office"},
	{"PAR1", "a Parquet file; export it as JSON lines"},
	{"ARROW1", "an Arrow file; export it as JSON lines"},
	{"GGUF", "a GGUF model file"},
	{"SQLite format 3\x00", "a SQLite database"},
}

// Decode returns a text in UTF-8 without a byte-order mark, whose lines end with \n, as models know
// them. Half a character at the end, as a file has that was cut after some number of bytes, is left
// out. The result may share memory with data.
func Decode(data []byte) ([]byte, error) {
	text, err := decode(data)
	switch {
	case bytes.IndexByte(text, '\r') < 0:
	case bytes.Contains(text, []byte("\r\n")):
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	case !bytes.Contains(text, []byte("\n")): // of old Macs, and of some programs still
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text, err
}

func decode(data []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, markUTF32LE), bytes.HasPrefix(data, markUTF32BE):
		return nil, errors.New("it is in UTF-32; save it as UTF-8")
	case bytes.HasPrefix(data, markUTF16LE), bytes.HasPrefix(data, markUTF16BE):
		text, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Bytes(data[:len(data)&^1])
		if err != nil {
			return nil, fmt.Errorf("in UTF-16: %w", err)
		}
		return text, noZero(text)
	}
	data = bytes.TrimPrefix(data, markUTF8)
	for _, o := range others {
		if bytes.HasPrefix(data, []byte(o.magic)) && (o.magic != "BZh" || !utf8.Valid(data[:min(len(data), 64)])) {
			return nil, fmt.Errorf("it is not text but %s", o.name)
		}
	}
	if err := noZero(data); err != nil {
		return nil, err
	}
	if utf8.Valid(data) {
		return data, nil
	}
	at := invalid(data)
	if !utf8.FullRune(data[at:]) {
		return data[:at], nil
	}
	return nil, errCodePage{fmt.Errorf("it is not in UTF-8: line %d has the byte %#02x, perhaps of Latin-1 (Windows-1252) or another code page; convert it, as with iconv -f WINDOWS-1252 -t UTF-8 (WINDOWS-1251 for Cyrillic, GB18030 for Chinese, CP932 for Japanese, CP949 for Korean)",
		Line(data, at), data[at])}
}

// Fence begins the first and the last line of a block in Markdown, which people copy with what is in
// it.
const Fence = "```"

// Blank returns a text in which the lines that begin with one of signs are blank, so that errors name
// the others by their numbers. The result may share memory with text.
func Blank(text []byte, signs ...string) []byte {
	out, at := text, 0
	for line := range bytes.Lines(text) {
		start := bytes.TrimSpace(line)
		if slices.ContainsFunc(signs, func(sign string) bool { return bytes.HasPrefix(start, []byte(sign)) }) {
			if &out[0] == &text[0] {
				out = bytes.Clone(text)
			}
			copy(out[at:], bytes.Repeat([]byte(" "), len(bytes.TrimSuffix(line, []byte("\n")))))
		}
		at += len(line)
	}
	return out
}

// Line returns the number of the line, from 1 on, that has the byte at an offset.
func Line(text []byte, offset int) int {
	return 1 + bytes.Count(text[:max(0, min(offset, len(text)))], []byte("\n"))
}

// noZero returns an error if data has a byte that no text has.
func noZero(data []byte) error {
	at := bytes.IndexByte(data, 0)
	if at < 0 {
		return nil
	}
	if len(data) > 9 && data[8] == '{' && bytes.Equal(data[5:8], make([]byte, 3)) {
		return errors.New("it is not text but a safetensors file with model weights")
	}
	// Western texts in UTF-16 have a zero in nearly every character.
	var zeros [2]int
	head := data[:min(len(data), 1<<10)&^1]
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	if most, least := max(zeros[0], zeros[1]), min(zeros[0], zeros[1]); len(head) >= 16 && most > len(head)/4 && 8*least < most {
		return errors.New("it is in UTF-16 without a byte-order mark; save it as UTF-8")
	}
	return fmt.Errorf("it is not a text file: it has a NUL at byte %d", at)
}

// invalid returns the index of the first byte that is not in UTF-8, in data that has one.
func invalid(data []byte) int {
	for at := 0; ; {
		r, n := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && n <= 1 {
			return at
		}
		at += n
	}
}

// ErrLarge means that a file holds more than the caller wants.
var ErrLarge = errors.New("it is too large")

// Decompress returns the content of a file that gzip or zstd has compressed, and data itself of
// every other one. It fails with [ErrLarge] if the content has more than limit bytes.
func Decompress(data []byte, limit int64) ([]byte, error) {
	var from io.Reader
	switch {
	case bytes.HasPrefix(data, magicGzip):
		r, err := gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			return nil, fmt.Errorf("compressed by gzip: %w", err)
		}
		from = r
	case bytes.HasPrefix(data, magicZstd):
		r, err := zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, fmt.Errorf("compressed by zstd: %w", err)
		}
		defer r.Close()
		from = r
	default:
		return data, nil
	}
	content, err := io.ReadAll(io.LimitReader(from, limit+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("a compressed file: %w", err)
	case int64(len(content)) > limit:
		return nil, ErrLarge
	}
	return content, nil
}
