package jobs

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/vocab"
)

// PrunesVocabulary reports whether the job asks for a smaller vocabulary.
func (j Run) PrunesVocabulary() bool { return len(j.Languages) > 0 || j.VocabularyFrom != "" }

// Unpruned returns the job with the model that its user named, in place of the pruned copy.
func (j Run) Unpruned() Run {
	j.Model = cmp.Or(j.PrunedFrom, j.Model)
	j.PrunedFrom, j.VocabularyDigest = "", ""
	return j
}

// NamesPrunedCopy reports whether Model still is the copy that the job was given. A user may have
// put another model into the file of an earlier job.
func (j Run) NamesPrunedCopy() bool {
	return j.VocabularyDigest != "" && strings.Contains(j.Model, j.VocabularyDigest)
}

// Original returns the model that the job's files are compared with. It has the whole vocabulary,
// unless this machine has only the pruned copy.
func (j Run) Original() string {
	if _, err := os.Stat(j.PrunedFrom); err != nil && filepath.IsAbs(j.PrunedFrom) {
		j.PrunedFrom = ""
	}
	return cmp.Or(j.Teacher, j.PrunedFrom, j.Model)
}

// VocabularyRecord returns what the job has removed from the vocabulary. It returns nil if it has
// removed nothing, or if the pruned copy is gone.
func (j Run) VocabularyRecord() *vocab.Record {
	if j.PrunedFrom == "" {
		return nil
	}
	return vocab.RecordAt(j.Model)
}

// ValidateLanguages returns an error for an unknown language.
func (j Run) ValidateLanguages() error {
	if _, _, err := vocab.ParseLanguages(j.Languages); err != nil {
		return fault.BadSetting("languages", "%w", err)
	}
	return nil
}
