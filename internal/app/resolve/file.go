package resolve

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

// Setting is a key of a job with its value, as a flag takes it.
type Setting struct {
	Key, Value string
	Line       int // of a file
}

// File is a job as YAML or JSON.
type File struct {
	Name     string // by which errors call it
	Settings []Setting
}

// ReadJobFile reads the file that --file names. Without a path it is empty.
func ReadJobFile(path string) (File, error) {
	if path == "" {
		return File{}, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return File{}, fault.BadSetting("file", "%w", err)
	}
	name := "--file: " + path
	all, err := parseSettings(name, data)
	return File{name, all}, err
}

// parseSettings parses a job's file. Keys may be written with _ for -, and lists as lists. Keys
// without a value are left out.
func parseSettings(file string, data []byte) (all []Setting, err error) {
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
		return nil, fault.Usage("%s is not a job file, which needs a line \"key: value\" for each setting", file)
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(top.Content); i += 2 {
		k, v := top.Content[i], top.Content[i+1]
		if v.Kind == yaml.AliasNode {
			v = v.Alias
		}
		s := Setting{Key: strings.ReplaceAll(k.Value, "_", "-"), Value: v.Value, Line: k.Line}
		if v.Tag == "!!null" {
			continue
		}
		if first, twice := seen[s.Key]; twice {
			return nil, fault.Usage("%s:%d: %s is already set on line %d", file, s.Line, s.Key, first)
		}
		seen[s.Key] = s.Line
		for i, item := range v.Content {
			if v.Kind != yaml.SequenceNode || item.Kind != yaml.ScalarNode {
				return nil, fault.Usage("%s:%d: %s: want a value, or a list of values", file, s.Line, s.Key)
			}
			s.Value += strings.Repeat(",", min(i, 1)) + item.Value
		}
		all = append(all, s)
	}
	return all, nil
}

// Text returns the value as a flag of some type takes it. kind is pflag's name of the type.
func (s Setting) Text(kind string) string {
	if b, ok := map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}[strings.ToLower(s.Value)]; ok && kind == "bool" {
		return b
	}
	return s.Value
}

// Invalid returns the error for a setting of the file whose value is not of some type.
func (f File) Invalid(s Setting, kind string, why error) error {
	want, ok := map[string]string{
		"int": "a whole number", "uint64": "a non-negative whole number", "float32": "a number", "float64": "a number", "bool": "true or false",
		"time.Duration": "a duration such as 2h or 30m", "[]int": "whole numbers",
	}[kind]
	if ok {
		why = fmt.Errorf("%q is not %s", s.Value, want)
	}
	if s.Line == 0 {
		return fault.AsUsage(&fault.SettingError{Key: s.Key, Err: why})
	}
	return fault.Usage("%s:%d: %s: %w", f.Name, s.Line, s.Key, why)
}

// into sets the fields of the struct that job points to, and returns the keys of those that a user
// may give. A key without a field is an error, unless others accepts it; others may be nil.
func (f File) into(job any, others func(key string) bool) (given []string, err error) {
	var unknown []Setting
	for _, s := range f.Settings {
		field, ok := fieldOf(job, s.Key)
		if !ok {
			if others == nil || !others(s.Key) {
				unknown = append(unknown, s)
			}
			continue
		}
		kind := field.Type().String()
		if err := setField(field, s.Text(kind)); err != nil {
			return nil, f.Invalid(s, kind, err)
		}
		if !filledIn(s.Key) {
			given = append(given, s.Key)
		}
	}
	if len(unknown) > 0 {
		return nil, f.unknownKeys(unknown)
	}
	return given, nil
}

// filledIn reports whether a key is one that the program writes into a job's file.
func filledIn(key string) bool {
	return strings.HasSuffix(key, "-digest") || slices.Contains([]string{"known-as", "pruned-from", "instructions", "as-bytes"}, key)
}

// maxUnknown is the number of unknown keys that an error names.
const maxUnknown = 3

// unknownKeys returns the error for keys that no job has.
func (f File) unknownKeys(unknown []Setting) error {
	if first := unknown[0]; first.Line == 0 {
		return fault.BadSetting(first.Key, "there is no such setting")
	} else if strings.HasPrefix(first.Key, "model.") || strings.HasPrefix(first.Key, "lm-head") {
		return fault.Usage("%s is a configuration of levels, not a job file; pass it to eval, export or finetune with --config", f.Name)
	}
	var names []string
	for _, s := range unknown[:min(len(unknown), maxUnknown)] {
		names = append(names, fmt.Sprintf("%.40q (line %d)", s.Key, s.Line))
	}
	more := ""
	if n := len(unknown) - maxUnknown; n > 0 {
		more = fmt.Sprintf(" and %d more", n)
	}
	return fault.Usage("%s: there is no setting %s%s; the keys are the names of flags", f.Name, strings.Join(names, ", "), more)
}
