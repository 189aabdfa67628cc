package results

import (
	"fmt"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// heldOutLoss is the key of the loss on held-out text in [jobdir.Vocabulary].
const heldOutLoss = "held_out"

// AddVocabularyLoss stores what a run's pruned vocabulary costs on its held-out text, and writes
// the run's report again.
func AddVocabularyLoss(folder string, loss evaluator.VocabularyLoss) error {
	return addByModel(folder, jobdir.Vocabulary, map[string]evaluator.VocabularyLoss{heldOutLoss: loss})
}

// VocabularyLoss returns what [AddVocabularyLoss] has stored, or nil.
func VocabularyLoss(folder string) *evaluator.VocabularyLoss {
	all, _ := readByModel[*evaluator.VocabularyLoss](folder, jobdir.Vocabulary) // It can be measured again.
	return all[heldOutLoss]
}

// VocabularyNote says what a run's pruned vocabulary costs. It is empty until that is measured.
func VocabularyNote(folder string, job jobs.Run) string {
	loss := VocabularyLoss(folder)
	switch {
	case loss == nil:
		return ""
	case job.HeldOutText == "" && job.Text == job.VocabularyFrom:
		return fmt.Sprintf("on the text that the tokens were chosen from, %v; unseen text loses more", loss)
	}
	return fmt.Sprintf("on held-out text, %v", loss)
}

// vocabularyParagraph returns what the report says about a run's vocabulary.
func vocabularyParagraph(folder string, job jobs.Run) string {
	record := job.VocabularyRecord()
	if record == nil {
		return ""
	}
	if note := VocabularyNote(folder, job); note != "" {
		return record.Paragraph() + " Measured " + note + "."
	}
	return record.Paragraph() + " To measure the probability of the removed tokens, use paretopress eval with this run."
}
