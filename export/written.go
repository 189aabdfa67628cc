package export

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/hidden"
)

// IsCard reports whether a file has the content of a model card that [Card.Markdown] wrote.
func IsCard(data []byte) bool {
	return bytes.Contains(data, []byte("\n| SHA-256 of the base | `")) && bytes.Contains(data, []byte("\n| made by | `"))
}

// MadeBy reports whether a file has the content of a model card of what a command made. Cards name no
// folders, so commands that differ in those alone are the same here.
func MadeBy(card []byte, command string) bool {
	return IsCard(card) && bytes.Contains(card, []byte("\n| made by | "+cell(code(unplacedCommand(command)))+" |\n"))
}

// Unlisted returns the names of the files of a model in a folder that an export wrote before
// exports listed them there, relative to the folder. Such a folder is known by its model card.
func Unlisted(folder string) []string {
	if card, err := os.ReadFile(filepath.Join(folder, "README.md")); err != nil || !IsCard(card) {
		return nil
	}
	patterns := []string{"README.md", "config.json", "model.safetensors", "model-?????-of-?????.safetensors", "model.safetensors.index.json",
		tiedHeadFile, "adapter/adapter_config.json", "adapter/adapter_model.safetensors"}
	var names []string
	for _, pattern := range slices.Concat(patterns, companions) {
		found, _ := fs.Glob(hidden.FS(os.DirFS(folder)), pattern) // the patterns are well-formed
		for _, name := range found {
			names = append(names, filepath.FromSlash(name))
		}
	}
	return names
}
