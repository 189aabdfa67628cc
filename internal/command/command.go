// Package command runs the programs that users name to measure a model, without a shell.
package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
	"unicode"
)

// Split returns the words of a command line. Single and double quotes keep blanks in a word;
// nothing else has a meaning, not even a backslash.
func Split(line string) (words []string, err error) {
	var word strings.Builder
	quote, begun := rune(0), false
	for _, c := range line + " " {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote, begun = c, true
		case quote != 0 || !unicode.IsSpace(c):
			word.WriteRune(c)
			begun = true
		case begun:
			words, begun = append(words, word.String()), false
			word.Reset()
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("a quote %c is not closed", quote)
	}
	if len(words) == 0 {
		return nil, errors.New("it names no program")
	}
	return words, nil
}

// Join returns the line that [Split] reads as these words.
func Join(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		if quoted[i] = w; w == "" || strings.ContainsAny(w, `'"`) || strings.ContainsFunc(w, unicode.IsSpace) {
			quoted[i] = "'" + strings.ReplaceAll(w, "'", `'"'"'`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// Output runs a program and returns the last mebibyte or so of its standard output. After limit, or
// when ctx ends, the program is killed, with all that it has started. The error names the
// program and, if that failed, quotes the last line of its standard error.
func Output(ctx context.Context, args []string, limit time.Duration) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var stdout, stderr tail
	cmd := exec.CommandContext(limited, args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, time.Second // for what it started and left behind
	err := runGroup(cmd)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		return nil, fmt.Errorf("%s had no result after %v", args[0], limit)
	case errors.As(err, new(*exec.ExitError)):
		return nil, fmt.Errorf("%s: %w; its last line was %.200q", args[0], err, LastLine(stderr))
	case errors.Is(err, exec.ErrWaitDelay): // it has succeeded, and a server that it started stays
		err = nil
	}
	return stdout, err
}

// tail keeps the end of what is written to it.
type tail []byte

const tailBytes = 1 << 20

func (t *tail) Write(p []byte) (int, error) {
	if *t = append(*t, p...); len(*t) > 2*tailBytes {
		*t = bytes.Clone((*t)[len(*t)-tailBytes:])
	}
	return len(p), nil
}

// LastLine returns the last line of an output that is not blank.
func LastLine(out []byte) string {
	out = bytes.TrimSpace(out)
	return string(out[bytes.LastIndexAny(out, "\r\n")+1:])
}
