package corpus

import (
	"bytes"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
)

// InKeptLanguages returns the text without the records and lines whose scripts were pruned from a
// model's vocabulary. It returns an error if they are nearly all of it.
func (s Source) InKeptLanguages(ck *model.Checkpoint) (Source, error) {
	record := vocab.RecordOf(ck)
	if record == nil {
		return s, nil
	}
	return s.inScripts(record.Scripts)
}

func (s Source) inScripts(scripts vocab.Scripts) (_ Source, err error) {
	s.Parts = slices.Clone(s.Parts)
	for i, part := range s.Parts {
		if s.Parts[i], err = part.inScripts(scripts); err != nil {
			return s, err
		}
	}
	before, _ := s.beginning(nil, -1)
	s.Records = slices.DeleteFunc(slices.Clone(s.Records), func(r Record) bool { return scripts.Foreign(r.text(nil)) })
	var lines []byte
	for line := range bytes.Lines(s.Data) {
		if !scripts.Foreign(string(line)) {
			lines = append(lines, line...)
		}
	}
	s.Data = lines
	if after, _ := s.beginning(nil, -1); len(after) < len(before)/10 {
		return s, fault.Job("text %s is written in a script that is pruned from the vocabulary; "+
			"add its language to --languages, or use another text", s.Name)
	}
	return s, nil
}
