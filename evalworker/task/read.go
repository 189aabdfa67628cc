package task

import (
	"crypto/sha256"
	_ "embed" // of the questions
	"encoding/hex"
	"os"

	"github.com/paretopress/paretopress/internal/fault"
)

// Builtin is the name of the questions that come with the program, unless a file has that name.
const Builtin = "builtin"

// builtin has 120 questions of school knowledge and common sense, easy enough for small models. A
// language model wrote and labelled them for this project.
//
//go:embed questions.jsonl
var builtin []byte

// IsBuiltin reports whether a name stands for the questions that come with the program.
func IsBuiltin(name string) bool {
	_, err := os.Stat(name)
	return name == Builtin && err != nil
}

// Read reads a file of questions, or the [Builtin] ones.
func Read(name string) (questions Task, data []byte, err error) {
	if IsBuiltin(name) {
		data = builtin
	} else if data, err = os.ReadFile(name); err != nil {
		return nil, nil, fault.Job("--task: %w", err)
	}
	questions, err = Parse(name, data)
	return questions, data, fault.Mark(fault.ErrJob, err)
}

// Digest returns the digest by which a run knows its file of questions. Earlier versions dropped
// passages and gave any subject MMLU's prompt. Such files have a new digest, so that scores of the
// old prompts are neither reused nor mixed with new ones.
func Digest(data []byte) string {
	if f, err := parseFile("", data); err == nil && f.revised {
		data = append([]byte("prompts 2\n"), data...)
	}
	return checksum(data)
}

// Outdated reports whether a digest is the one that earlier versions gave a file of which they made
// other prompts. See [Digest].
func Outdated(digest string, data []byte) bool {
	return digest == checksum(data) && digest != Digest(data)
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
