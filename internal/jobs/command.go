package jobs

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Key returns the job as YAML without the settings that do not affect the result, so that equal
// work has equal keys. Digests of the model and the texts are in it where the job has them.
func (j Run) Key() ([]byte, error) {
	j.Workers, j.Bank, j.KnownAs, j.FitnessLimit = 0, "", "", 0
	j.PrunedFrom = ""   // VocabularyDigest stands for its content.
	if j.Memory != "" { // which the target follows from
		j.Target = ""
	}
	return yaml.Marshal(j)
}

// CommandLine returns the command that starts the same work, for a POSIX shell on every system:
// cards keep it, and are recognized by it.
func (j Run) CommandLine() (string, error) {
	for _, in := range j.Inputs() {
		*in.Digest = ""
	}
	key, err := j.Unpruned().Key()
	if err != nil {
		return "", err
	}
	var settings yaml.Node
	if err := yaml.Unmarshal(key, &settings); err != nil {
		return "", err
	}
	line := "paretopress run"
	pairs := settings.Content[0].Content
	for i := 0; i < len(pairs); i += 2 { // keys are the names of flags
		value := pairs[i+1].Value
		if pairs[i+1].Tag == "!!bool" { // which is left out if it is false
			line += " --" + pairs[i].Value
			continue
		}
		for k, item := range pairs[i+1].Content {
			value += strings.Repeat(",", min(k, 1)) + item.Value
		}
		line += fmt.Sprintf(" --%s %s", pairs[i].Value, shellWord(value, false))
	}
	return line, nil
}

// plainWord matches words that no shell changes.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:=@%+,-]+$`)

// plainOnWindows matches words that neither cmd.exe nor PowerShell changes.
var plainOnWindows = regexp.MustCompile(`^[A-Za-z0-9_./:=+\\-][A-Za-z0-9_./:=+@\\-]*$`)

// ShellWord quotes a word for this system's shells if it needs that.
func ShellWord(s string) string { return shellWord(s, runtime.GOOS == "windows") }

// shellWord quotes a word for a POSIX shell, or for cmd.exe and PowerShell, which have only double
// quotes in common.
func shellWord(s string, windows bool) string {
	switch {
	case windows && plainOnWindows.MatchString(s), !windows && plainWord.MatchString(s):
		return s
	case windows:
		if strings.HasSuffix(s, `\`) { // which would escape the quote
			s += `\`
		}
		return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
