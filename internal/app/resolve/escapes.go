package resolve

import (
	"bytes"
	"strings"

	"go.yaml.in/yaml/v3"
)

// backslash stands for a backslash where one is to be read as it is.
const backslash = "\ue000"

// escapedPath returns the line of a YAML file where a path of Windows stands between double quotes,
// as in "C:\new", whose backslashes are then escapes, or 0. Escapes that other programs write are
// none: a doubled backslash, and the \u of JSON, unless the file cannot be read.
func escapedPath(data []byte, unreadable bool) int {
	var doc yaml.Node
	if !bytes.Contains(data, []byte(`\`)) || yaml.Unmarshal(bytes.ReplaceAll(data, []byte(`\`), []byte(backslash)), &doc) != nil {
		return 0
	}
	return findEscape(&doc, unreadable)
}

// findEscape returns the line of the first such Windows path in a YAML node or its descendants, or
// 0; see [escapedPath].
func findEscape(n *yaml.Node, all bool) int {
	if n.Kind == yaml.ScalarNode && n.Style&yaml.DoubleQuotedStyle != 0 {
		parts := strings.Split(strings.ReplaceAll(n.Value, backslash+backslash, ""), backslash)
		for _, after := range parts[1:] {
			if all || !strings.HasPrefix(after, "u") {
				return n.Line
			}
		}
	}
	for _, c := range n.Content {
		if line := findEscape(c, all); line > 0 {
			return line
		}
	}
	return 0
}
