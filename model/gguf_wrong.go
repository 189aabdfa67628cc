package model

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/internal/fault"
)

// pieceName matches the names of pieces that a GGUF file was cut into, byte by byte, to get below a
// limit of the hub: model.gguf.part1of2, or model.gguf-split-a. Unlike llama.cpp's parts, they are
// no GGUF files themselves.
var pieceName = regexp.MustCompile(`^(.*\.gguf)(?:\.part(\d+)of(\d+)|-split-[a-z])$`)

// whatFile returns the refusal of a file that failed to open as GGUF with err: what the file seems
// to be instead, or else err.
func whatFile(f *file, err error) error {
	if m := pieceName.FindStringSubmatch(f.name); m != nil {
		whole := quoted(m[1])
		what, pieces := "one of several pieces of a file", whole+"-split-*"
		if m[2] != "" {
			what, pieces = fmt.Sprintf("part %s of %s", m[2], m[3]), whole+".part*"
		}
		if n, _ := strconv.Atoi(m[3]); n > 9 && len(m[2]) == 1 { // the shell would sort 10 before 2
			pieces = fmt.Sprintf("%s.part{1..%d}of%d", whole, n, n)
		}
		return advise(fault.Malformed("%s", what), "join them first, cat %s > %s", pieces, whole)
	}
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return bytes.HasPrefix(f.data, []byte(prefix)) })
	}
	other := func(what string) error { return fault.Malformed("not a GGUF model file, but %s", what) }
	switch folder := quoted(filepath.Dir(f.name)); {
	case begins("GGUF"):
		return adviseGGUF(err)
	case len(f.data) > 8 && f.data[7] == 0 && f.data[8] == '{':
		return advise(other("safetensors"), "give the directory, %s", folder)
	case begins("{"):
		return advise(other("JSON"), "if it belongs to a model, give the directory, %s", folder)
	case begins("PK\x03\x04", "\x80\x02"):
		return advise(other("an archive or a checkpoint of PyTorch"), "unpack it, or save the model as safetensors (save_pretrained of transformers), and give the directory")
	case begins("lmgg", "fmgg", "tjgg"):
		return advise(other("GGML, the format that GGUF replaced"), "convert the model again (%s)", convertCommand("FOLDER"))
	case begins("<!DOCTYPE", "<!doctype", "<html"):
		return advise(other("a web page"), "download the file itself, or give hf:owner/name/file.gguf")
	}
	return advise(fault.Malformed("not a model file: it does not start with GGUF"), "give a .gguf file or a Hugging Face checkpoint")
}
