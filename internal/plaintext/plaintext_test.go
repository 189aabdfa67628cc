package plaintext

import (
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/klauspost/compress/zstd"
)

// inUTF16 returns a text in UTF-16, little or big endian.
func inUTF16(text string, big bool) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if low, high := byte(unit), byte(unit>>8); big {
			b = append(b, high, low)
		} else {
			b = append(b, low, high)
		}
	}
	return b
}

// TestDecode lists the forms in which people have texts.
func TestDecode(t *testing.T) {
	const text = "Été à Paris, 東京 😀\nline two\n"
	for name, data := range map[string][]byte{
		"UTF-8":                      []byte(text),
		"UTF-8 with a mark":          []byte("\ufeff" + text),
		"lines of Windows":           []byte(strings.ReplaceAll(text, "\n", "\r\n")),
		"lines of old Macs":          []byte(strings.ReplaceAll(text, "\n", "\r")),
		"UTF-16 of Windows":          inUTF16("\ufeff"+text, false),
		"UTF-16, big endian":         inUTF16("\ufeff"+text, true),
		"cut in its last character":  append([]byte(text), "é"[:1]...),
		"cut after three bytes of 😀": append([]byte(text), "😀"[:3]...),
	} {
		got, err := Decode(data)
		if err != nil || string(got) != text {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	// Decomposed letters stay as they are: other tokens than composed ones, and all tools count the same.
	if got, err := Decode([]byte("e\u0301te\u0301")); string(got) != "e\u0301te\u0301" || err != nil {
		t.Errorf("decomposed letters: %q, %v", got, err)
	}
	if got, err := Decode(nil); len(got) != 0 || err != nil {
		t.Errorf("nothing: %q, %v", got, err)
	}
	safetensors := append([]byte{60, 0, 0, 0, 0, 0, 0, 0}, `{"__metadata__":{}}`...)
	for _, c := range []struct {
		name string
		data []byte
		want string
	}{
		{"Latin-1", []byte("one\n\xc9t\xe9 in Paris\n"), "line 2 has the byte 0xc9, perhaps of Latin-1"},
		{"Windows-1251", []byte("\xcf\xf0\xe8\xe2\xe5\xf2\n"), "WINDOWS-1251 for Cyrillic"},
		{"UTF-16 without a mark", inUTF16(text, false), "UTF-16 without a byte-order mark"},
		{"UTF-32", []byte("\xff\xfe\x00\x00a\x00\x00\x00"), "UTF-32"},
		{"safetensors", safetensors, "safetensors"},
		{"zip", []byte("PK\x03\x04rest"), "zip archive"},
		{"PDF", []byte("%PDF-1.7\n"), "PDF"},
		{"gzip", []byte("\x1f\x8b\x08"), "gzip"},
		{"binary", []byte("abc\x00d"), "NUL at byte 3"},
	} {
		if _, err := Decode(c.data); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	if got, err := Decode([]byte("BZh is no word")); err != nil || len(got) != 14 {
		t.Errorf("a text with the letters of bzip2: %q, %v", got, err)
	}
}

func TestBlank(t *testing.T) {
	text := []byte("```yaml\n  # a\nb: c # d\n```")
	if got := Blank(text, Fence, "#"); string(got) != "       \n     \nb: c # d\n   " || text[0] != '`' {
		t.Errorf("%q of %q", got, text)
	}
	if got := Blank(nil, "#"); len(got) != 0 {
		t.Errorf("%q of nothing", got)
	}
}

func TestDecompress(t *testing.T) {
	text := []byte(strings.Repeat("words ", 100))
	var gz bytes.Buffer
	w := gzip.NewWriter(&gz)
	_, err := w.Write(text)
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	e, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{"as it is": text, "gzip": gz.Bytes(), "zstd": e.EncodeAll(text, nil)} {
		if got, err := Decompress(data, 600); err != nil || !bytes.Equal(got, text) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
		if _, err := Decompress(data, 599); !errors.Is(err, ErrLarge) && name != "as it is" {
			t.Errorf("%s beyond the limit: %v", name, err)
		}
	}
	if _, err := Decompress(gz.Bytes()[:20], 600); err == nil {
		t.Error("half a file of gzip is read")
	}
}
