package task

import (
	"slices"
	"strings"
)

// mmluSubjects are the 57 subjects of MMLU (Hendrycks et al., arXiv 2009.03300).
var mmluSubjects = strings.Fields(`
	abstract_algebra anatomy astronomy business_ethics clinical_knowledge college_biology college_chemistry
	college_computer_science college_mathematics college_medicine college_physics computer_security
	conceptual_physics econometrics electrical_engineering elementary_mathematics formal_logic global_facts
	high_school_biology high_school_chemistry high_school_computer_science high_school_european_history
	high_school_geography high_school_government_and_politics high_school_macroeconomics high_school_mathematics
	high_school_microeconomics high_school_physics high_school_psychology high_school_statistics
	high_school_us_history high_school_world_history human_aging human_sexuality international_law jurisprudence
	logical_fallacies machine_learning management marketing medical_genetics miscellaneous moral_disputes
	moral_scenarios nutrition philosophy prehistory professional_accounting professional_law professional_medicine
	professional_psychology public_relations security_studies sociology us_foreign_policy virology world_religions`)

// isMMLU reports whether a file has questions in MMLU's layout, and all of those have one of its
// subjects. People also use the key subject to sort their own questions.
func isMMLU(records []*record) (found bool) {
	for _, r := range records {
		if !r.likeMMLU() {
			continue
		}
		subject := strings.Trim(string(r.find("subject").value), `"`)
		if !slices.Contains(mmluSubjects, strings.ReplaceAll(subject, " ", "_")) {
			return false
		}
		found = true
	}
	return found
}

// likeMMLU reports whether a record has a subject, a list of choices without labels, and an answer.
func (r *record) likeMMLU() bool {
	f := r.find("choices")
	if f == nil || r.find("subject") == nil || r.find("answer") == nil {
		return false
	}
	c, err := parseChoices(f.value, false)
	return err == nil && c.labels == nil && len(c.texts) <= 26
}

// askForLetter returns MMLU's prompt, which shows the choices and is answered by a letter.
func askForLetter(subject, question string, choices []string) []Choice {
	text := "The following are multiple choice questions (with answers) about " +
		strings.ReplaceAll(subject, "_", " ") + ".\n\n" + strings.TrimSpace(question)
	for i, letter := range letters(len(choices)) {
		text += "\n" + letter + ". " + choices[i]
	}
	return after(text+"\nAnswer:", letters(len(choices)))
}
