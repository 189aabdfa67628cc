package fault

import (
	"regexp"
	"strings"
)

// OneLine returns the error's text without line breaks.
func OneLine(err error) string {
	text := strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "\n", "; ")), " ")
	return packageName.ReplaceAllString(text, "$1")
}

// packageName matches the packages that errors begin with, which say nothing to users.
var packageName = regexp.MustCompile(`(^|: )(?:(?:evalworker|builder|speed|writer|space|workflows|devserver|search|export|bank|durable|hub|jobs|lease|report|drafts|evaluator): )+|^(?:model|store): `)
