package cli

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/plaintext"
)

// setting is a key of a job with its value, as a flag takes it.
type setting struct {
	key, value string
	line       int // of a file
}

// jobFile is a job as YAML or JSON.
type jobFile struct {
	name     string // by which errors call it
	settings []setting
}

// readJobFile reads the file that --file names. Without a path it is empty.
func readJobFile(path string) (jobFile, error) {
	if path == "" {
		return jobFile{}, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return jobFile{}, fault.BadSetting("file", "%w", err)
	}
	name := "--file: " + path
	all, err := parseSettings(name, data)
	return jobFile{name, all}, err
}

// parseSettings parses a job's file. Keys may be written with _ for -, and lists as lists. Keys
// without a value are left out.
func parseSettings(file string, data []byte) (all []setting, err error) {
	if data, err = plaintext.Decode(data); err != nil {
		return nil, fault.Usage("%s: %w", file, err)
	}
	if len(data) == 0 {
		return nil, fault.Usage("%s is empty", file)
	}
	data = bytes.ReplaceAll(plaintext.Blank(data, plaintext.Fence), []byte(":\u00a0"), []byte(": ")) // as lines copied from a web page have it
	var doc yaml.Node
	err = yaml.Unmarshal(data, &doc)
	if line := escapedPath(data, err != nil); line > 0 {
		return nil, fault.Usage("%s:%d: backslashes between double quotes are escapes in YAML; use single quotes or /", file, line)
	}
	if err != nil {
		return nil, fault.Usage("%s is not YAML with a line \"key: value\" for each setting: %w", file, err)
	}
	if len(doc.Content) == 0 {
		return nil, nil
	}
	top := doc.Content[0]
	if top.Kind != yaml.MappingNode {
		return nil, fault.Usage("%s is not a job, which has a line \"key: value\" for each setting", file)
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(top.Content); i += 2 {
		k, v := top.Content[i], top.Content[i+1]
		if v.Kind == yaml.AliasNode {
			v = v.Alias
		}
		s := setting{key: strings.ReplaceAll(k.Value, "_", "-"), value: v.Value, line: k.Line}
		if v.Tag == "!!null" {
			continue
		}
		if first, twice := seen[s.key]; twice {
			return nil, fault.Usage("%s:%d: %s is given on line %d already", file, s.line, s.key, first)
		}
		seen[s.key] = s.line
		for i, item := range v.Content {
			if v.Kind != yaml.SequenceNode || item.Kind != yaml.ScalarNode {
				return nil, fault.Usage("%s:%d: %s: want a value, or a list of values", file, s.line, s.key)
			}
			s.value += strings.Repeat(",", min(i, 1)) + item.Value
		}
		all = append(all, s)
	}
	return all, nil
}

// text returns the value as a flag of some type takes it. kind is pflag's name of the type.
func (s setting) text(kind string) string {
	if b, ok := map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}[strings.ToLower(s.value)]; ok && kind == "bool" {
		return b
	}
	return s.value
}

// invalid returns the error for a setting of the file whose value is not of some type.
func (f jobFile) invalid(s setting, kind string, why error) error {
	want, ok := map[string]string{
		"int": "a whole number", "uint64": "a whole number from 0 on", "float32": "a number", "float64": "a number", "bool": "true or false",
		"time.Duration": "a time such as 2h or 30m", "[]int": "whole numbers",
	}[kind]
	if ok {
		why = fmt.Errorf("%q is not %s", s.value, want)
	}
	if s.line == 0 {
		return fault.AsUsage(&fault.SettingError{Key: s.key, Err: why})
	}
	return fault.Usage("%s:%d: %s: %w", f.name, s.line, s.key, why)
}

// into sets the fields of the struct that job points to, and returns the keys of those that a user
// may give. A key without a field is an error, unless others accepts it; others may be nil.
func (f jobFile) into(job any, others func(key string) bool) (given []string, err error) {
	var unknown []setting
	for _, s := range f.settings {
		field, ok := fieldOf(job, s.key)
		if !ok {
			if others == nil || !others(s.key) {
				unknown = append(unknown, s)
			}
			continue
		}
		kind := field.Type().String()
		if err := setField(field, s.text(kind)); err != nil {
			return nil, f.invalid(s, kind, err)
		}
		if !filledIn(s.key) {
			given = append(given, s.key)
		}
	}
	if len(unknown) > 0 {
		return nil, f.unknownKeys(unknown)
	}
	return given, nil
}

// filledIn reports whether a key is one that the program writes into a job's file.
func filledIn(key string) bool {
	return strings.HasSuffix(key, "-digest") || slices.Contains([]string{"known-as", "instructions", "as-bytes"}, key)
}

// maxUnknown is the number of unknown keys that an error names.
const maxUnknown = 3

// unknownKeys returns the error for keys that no job has.
func (f jobFile) unknownKeys(unknown []setting) error {
	if first := unknown[0]; first.line == 0 {
		return fault.BadSetting(first.key, "there is no such setting")
	} else if strings.HasPrefix(first.key, "model.") || strings.HasPrefix(first.key, "lm-head") {
		return fault.Usage("%s is not a job but a file of levels, which eval, export and finetune take with --config", f.name)
	}
	var names []string
	for _, s := range unknown[:min(len(unknown), maxUnknown)] {
		names = append(names, fmt.Sprintf("%.40q (line %d)", s.key, s.line))
	}
	more := ""
	if n := len(unknown) - maxUnknown; n > 0 {
		more = fmt.Sprintf(" and %d more", n)
	}
	return fault.Usage("%s: there is no setting %s%s; the keys are the names of flags", f.name, strings.Join(names, ", "), more)
}
