package task

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Keys are listed as normalKey returns them, the preferred one first.
var (
	questionKeys = []string{
		"question", "questionstem", "stem", "questiontext", "query", "prompt", "problem", "input", "inputs",
		"instruction", "startphrase", "q",
	}
	passageKeys = []string{
		"context", "contexts", "passage", "article", "paragraph", "story", "support", "florespassage",
		"document", "premise", "background", "narrative", "scenario",
	}
)

// item reads a record of any layout. mmlu says that the file is MMLU.
func (r *record) item(mmlu bool) (it item, err error) {
	switch {
	case r.find("endings") != nil:
		it = r.hellaSwag()
	case r.find("sol1") != nil:
		it.texts, it.answer = []string{r.text("sol1"), r.text("sol2")}, r.text("label")
		it.scored = after(prompt(r.text("goal")), it.texts)
	case r.find("sentence") != nil && r.find("option1") != nil:
		it, err = r.winoGrande()
	case r.find("premise") != nil && r.find("choice1") != nil && copaLinks[r.text("question")] != "":
		it = r.copa()
	default:
		it, err = r.plain(mmlu)
	}
	if err != nil {
		return it, err
	}
	if it.answer == "" && it.correct == nil {
		it.answer = r.answer()
	}
	// Published data has a few empty choices, which are never chosen.
	n := len(slices.DeleteFunc(slices.Clone(it.texts), func(s string) bool { return strings.TrimSpace(s) == "" }))
	switch {
	case n < 2:
		return it, r.lacks("a question needs at least 2 choices, not "+strconv.Itoa(n),
			"a list in choices or options, or the keys A, B and so on")
	case it.answer == "" && it.correct == nil:
		return it, r.lacks("no answer", "answer with an index from 0, a letter or the text of a choice")
	}
	return it, nil
}

// plain reads a question with choices and an optional passage.
func (r *record) plain(mmlu bool) (it item, err error) {
	var inner map[string]json.RawMessage
	if r.decode(&inner, "question") { // AI2 publishes the stem and the choices inside the question.
		r.inherit(newRecord("", inner))
	}
	question, passage := r.text(questionKeys...), r.passage()
	if question == "" {
		return it, r.lacks("no question", "question, choices and answer, and optionally context")
	}
	if it.choices, err = r.choices(); err != nil {
		return it, err
	}
	if it.texts == nil {
		return r.yesOrNo(passage, question), nil
	}
	if it.labels != nil {
		it.answer = r.text("answerkey")
	}
	if bare, ok := strings.CutPrefix(question, "Question: "); ok { // LLM Foundry's files include the prompt.
		question, it.revised = strings.TrimSpace(strings.TrimSuffix(bare, "Answer:")), true
	}
	whole := question
	if passage != "" && !strings.Contains(question, passage) {
		whole, it.revised = passage+" "+question, true
	}
	switch {
	case mmlu && r.likeMMLU():
		it.scored = askForLetter(r.text("subject"), whole, it.texts)
	case r.find("distractor1") != nil: // SciQ
		it.scored = after(passage+"\n"+prompt(question), it.texts)
	case r.find("questionstem", "startphrase") != nil: // The choices of OpenBookQA and SWAG end a sentence.
		it.scored = after(whole, it.texts)
	default:
		it.scored, it.revised = after(prompt(whole), it.texts), it.revised || r.likeMMLU()
	}
	return it, nil
}

// passage returns the texts that a question is about, or "".
func (r *record) passage() string {
	var parts []string
	for _, key := range passageKeys {
		var list []scalar
		var pubMed struct{ Contexts []scalar }
		if text := r.text(key); text != "" {
			parts = append(parts, text)
		} else if r.decode(&list, key) {
			parts = append(parts, texts(list)...)
		} else if r.decode(&pubMed, key) {
			parts = append(parts, texts(pubMed.Contexts)...)
			r.find(key).used = pubMed.Contexts != nil
		}
	}
	return strings.TrimSpace(strings.Join(parts, "\n"))
}

// yesOrNo reads a question of BoolQ or PubMedQA. The item has no choices if the answer is neither.
func (r *record) yesOrNo(passage, question string) (it item) {
	answer := strings.ToLower(r.answer())
	at := index([]string{"no", "yes", "false", "true"}, answer)
	// In other layouts than SuperGLUE's, a number more likely names a choice under an unknown key.
	if at < 0 && r.find("passage") != nil && r.find("label") != nil {
		at = index(numbers(0, 2), answer)
	}
	hasList := slices.ContainsFunc(r.fields, func(f field) bool { return !f.used && f.value[0] == '[' })
	switch {
	case r.find("finaldecision") != nil:
		it.texts, it.answer = []string{"yes", "no", "maybe"}, answer
	case at >= 0 && (!hasList || answer == "true" || answer == "false"):
		it.texts, it.correct = []string{"no", "yes"}, []int{at % 2}
	}
	if last, _ := utf8.DecodeLastRuneInString(question); !strings.ContainsRune("?？؟", last) {
		question += "?"
	}
	it.scored = after(strings.TrimPrefix(passage+"\n", "\n")+prompt(question), it.texts)
	return it
}

// winoGrande reads a sentence with a blank. The choices are scored by what follows the blank, which
// is the same text for both (Trinh and Le, arXiv 1806.02847).
func (r *record) winoGrande() (it item, err error) {
	before, rest, _ := strings.Cut(r.text("sentence"), "_")
	if rest = strings.TrimSpace(rest); rest == "" {
		return it, errors.New("the sentence has no blank _ with text after it")
	}
	it.texts, it.first = []string{r.text("option1"), r.text("option2")}, 1
	for _, option := range it.texts {
		it.scored = append(it.scored, Choice{before + option, " " + rest})
	}
	return it, nil
}

// copaLinks has the word that joins a premise of COPA to its choices, by the kind of question.
var copaLinks = map[string]string{"cause": "because", "effect": "therefore"}

func (r *record) copa() (it item) {
	for _, text := range r.columns("choice").texts {
		_, n := utf8.DecodeRuneInString(text)
		it.texts = append(it.texts, strings.ToLower(text[:n])+text[n:])
	}
	it.scored = after(strings.TrimRight(r.text("premise"), ". ")+" "+copaLinks[r.text("question")], it.texts)
	return it
}

// hellaSwag reads the beginning of a story and its possible endings.
func (r *record) hellaSwag() (it item) {
	story := cmp.Or(r.text("ctxa"), r.text("ctx"))
	if next := r.text("ctxb"); next != "" {
		first, n := utf8.DecodeRuneInString(next)
		story = r.text("ctxa") + " " + string(unicode.ToTitle(first)) + strings.ToLower(next[n:])
	}
	if story == "" {
		story = strings.TrimSpace(r.passage() + " " + r.text(questionKeys...))
		it.revised = story != ""
	}
	if activity := r.text("activitylabel"); activity != "" {
		story = activity + ": " + story
	}
	var endings []scalar
	r.decode(&endings, "endings")
	for _, ending := range endings {
		it.texts = append(it.texts, clean(string(ending)))
	}
	it.scored, it.answer = after(clean(story), it.texts), r.text("label")
	return it
}

// after returns choices that follow the same context, separated from it by a blank.
func after(context string, texts []string) (all []Choice) {
	for _, text := range texts {
		all = append(all, Choice{context, " " + text})
	}
	return all
}

// prompt returns the context of a choice that answers a question.
func prompt(question string) string { return "Question: " + question + "\nAnswer:" }

// markup matches what is left in HellaSwag of the structure of WikiHow's pages, as [step].
var markup = regexp.MustCompile(`\[.*?\]`)

// clean removes the markup from a text of HellaSwag. A title ends the sentence before it.
func clean(text string) string {
	text = strings.ReplaceAll(strings.TrimSpace(text), " [title]", ". ")
	return strings.ReplaceAll(markup.ReplaceAllString(text, ""), "  ", " ")
}

// numbers returns n numbers in decimal, counted from first.
func numbers(first, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = strconv.Itoa(first + i)
	}
	return list
}

// letters returns the first n letters of the alphabet, in upper case.
func letters(n int) []string {
	list := make([]string, min(n, 26))
	for i := range list {
		list[i] = string(rune('A' + i))
	}
	return list
}
