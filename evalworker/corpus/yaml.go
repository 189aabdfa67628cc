package corpus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/ordered"
)

// isYAML reports whether a file is in YAML by its name.
func isYAML(name string) bool { return hasExt(name, ".yaml", ".yml") }

// yamlValues returns the entries of a file of YAML, each in JSON: the elements of its list, which
// may stand under a single key such as prompts, or its documents.
func (r reader) yamlValues(name string, text []byte) (all []value, err error) {
	var entries []*yaml.Node
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err = d.Decode(&document); err == io.EOF {
			break
		} else if err == nil {
			err = document.Decode(new(any)) // refuses aliases without an end
		}
		if err != nil {
			return nil, fmt.Errorf("%s: not a YAML list: %s", name, strings.TrimPrefix(strings.Join(strings.Fields(err.Error()), " "), "yaml: "))
		}
		if document.Content[0].Tag != "!!null" {
			entries = append(entries, document.Content[0])
		}
	}
	if len(entries) == 1 {
		n := entries[0]
		if r.asking && n.Kind == yaml.MappingNode && len(n.Content) == 2 && !r.knows(fields{n.Content[0].Value: nil}) {
			n = n.Content[1]
		}
		if n.Kind == yaml.SequenceNode {
			entries = n.Content
		} else if !r.asking || entries[0].Kind != yaml.MappingNode { // for --text, settings are a text
			return nil, errors.New(name + `: not a YAML list: begin each entry with "- "`)
		}
	}
	for _, n := range entries {
		all = append(all, value{fmt.Sprintf("%s:%d", name, n.Line), inJSON(n)})
	}
	if all == nil {
		return nil, errEmpty(name)
	}
	return all, nil
}

// inJSON returns a node in JSON. Keys keep their order, in which chat templates write them.
func inJSON(n *yaml.Node) (data json.RawMessage) {
	var value any = n.Value
	switch n.Kind {
	case yaml.AliasNode:
		return inJSON(n.Alias)
	case yaml.SequenceNode:
		list := []json.RawMessage{}
		for _, item := range n.Content {
			list = append(list, inJSON(item))
		}
		value = list
	case yaml.MappingNode:
		o := ordered.Object{}
		for i := 0; i < len(n.Content); i += 2 {
			key, item := n.Content[i], n.Content[i+1]
			if key.Tag != "!!merge" {
				o.Set(key.Value, inJSON(item))
				continue
			}
			merged := []*yaml.Node{item}
			if item.Kind == yaml.SequenceNode {
				merged = item.Content
			}
			for _, m := range merged {
				more, _ := ordered.Parse(inJSON(m)) // the decoder has seen that it is a mapping
				for _, member := range more {
					if o.Get(member.Key) == nil {
						o = append(o, member)
					}
				}
			}
		}
		value = o
	default:
		if tag := n.ShortTag(); tag != "!!str" && tag != "!!timestamp" {
			_ = n.Decode(&value) // it stays a text otherwise
		}
	}
	data, err := json.Marshal(value)
	if err != nil { // .nan and .inf, which JSON lacks
		return json.RawMessage("null")
	}
	return data
}
