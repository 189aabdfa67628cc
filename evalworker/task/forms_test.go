package task

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// In every form the choices are no and yes, and yes is correct.
func TestOtherForms(t *testing.T) {
	for context, forms := range map[string][]string{
		"Question: Wet?\nAnswer:": {
			`{"question":"Wet?","options":["no","yes"],"answer":"B","answer_index":1,"cot_content":""}`,
			`{"question":"Wet?","mc1_targets":{"choices":["no","yes"],"labels":[0,1]}}`,
			`{"question":"Wet?","mc1_targets":{"no":0,"yes":1}}`,
			`{"question":"Wet?","choices":{"A":"no","B":"yes","C":null},"answer":"(b)"}`,
			`{"question":"Wet?","options":{"A":"no","B":"yes"},"answer":"yes","answer_idx":"B"}`,
			`{"question":"Wet?","A":"no","B":"yes","C":NaN,"answer":"B"}`,
			`{"Question":"Wet?","Option 1":"no","Option 2":"yes","Correct Answer":2}`,
			`{"question":"Wet?","opa":"no","opb":"yes","cop":1}`,
			`{"question":"Wet?","options":["A)no","B)yes"],"correct":"B"}`,
			`{"Question":"Wet?","Correct Answer":"yes","Incorrect Answer 1":"no","Incorrect Answer 2":""}`,
			`{"query":"Wet?","choices":["no","yes"],"gold":[1]}`,
			`{"prompt":"Wet?","answers":[{"text":"no"},{"text":"yes","is_correct":true}]}`,
			"{\n \"examples\": [{\"input\":\"Wet?\",\"target_scores\":{\"no\":0.0,\"yes\":1.0}}]\n}",
			"question;A;B;answer\r\nWet?;no;yes;B\r\n;;;\r\n  \r\n",
		},
		"Question: It rains. Wet?\nAnswer:": {
			`{"context":"It rains.","question":"Wet?","choices":["no","yes"],"answer":1}`,
			`{"article":"It rains.","question":"Wet?","options":["no","yes"],"answer":"B"}`,
			`{"article":"It rains.","questions":["Wet?"],"options":[["no","yes"]],"answers":["B"]}`,
			`{"passage":["It rains."],"questions":[{"question":"Wet?","choices":["no","yes"],"label":1}]}`,
			`{"flores_passage":"It rains.","question":"Wet?","mc_answer1":"no","mc_answer2":"yes","correct_answer_num":"2"}`,
			`{"context":"It rains.","question":"Wet?","answerA":"no","answerB":"yes","label":"2"}`,
			`{"context":"It rains.","question":"Wet?","answer0":"no","answer1":"yes","label":1}`,
		},
		"It rains.\nQuestion: Wet?\nAnswer:": {
			`{"passage":"It rains.","question":"Wet","answer":true}`,
			`{"passage":"It rains.","question":"Wet","label":1}`,
			`{"support":" It rains.","question":"Wet?","distractor1":"no","correct_answer":"yes"}`,
		},
		"Wet":         {`{"question_stem":"Wet","choices":{"text":["no","yes"],"label":["A","B"]},"answerKey":"B"}`},
		"Wet because": {`{"premise":"Wet.","question":"cause","choice1":"No","choice2":"Yes","label":1}`},
	} {
		for _, form := range forms {
			got, err := Parse("t", []byte(form))
			assert.NoError(t, err, form)
			assert.Equal(t, Task{{[]Choice{{context, " no"}, {context, " yes"}}, 1}}, got, form)
			assert.Empty(t, Warnings("t", []byte(form)), form)
		}
	}
}

const ownKeys = `{"question":"Wet?","choices":["no","yes"],"answer":1`

func TestWarnings(t *testing.T) {
	for form, want := range map[string]string{
		ownKeys + `,"hint":"rain","context":{"a":1}}`:   "not used: context, hint;",
		ownKeys + `,"answer_index":0}`:                  "not used: answer_index;",
		ownKeys + `,"subject":"weather"}`:               "not used: subject;",
		ownKeys + `,"subject":"astronomy"}`:             "MMLU's prompt",
		`{"question":"?","choices":[1,2,3],"answer":2}`: "read as an index",
	} {
		assert.Contains(t, strings.Join(Warnings("t", []byte(form)), "\n"), want)
	}
}

func TestNumbersAsAnswerTexts(t *testing.T) {
	got, err := Parse("t", []byte(`{"question":"1+1","choices":[1,2,3],"answer":2} {"question":"3+4","choices":[7,8],"answer":7}`))
	require.NoError(t, err)
	require.Equal(t, []int{1, 0}, got.Key())
}

func TestRefusalNamesKeys(t *testing.T) {
	_, err := Parse("t", []byte(`{"question":"?","variants":["yes","never"],"answer":"yes"}`))
	require.ErrorContains(t, err, "found the keys [answer, question, variants], want a list in choices")
}

func TestDigestChangesOnlyWithThePrompt(t *testing.T) {
	for end, same := range map[string]bool{`,"id":1}`: true, `,"subject":"anatomy"}`: true, `,"subject":"x"}`: false, `,"context":"x"}`: false} {
		data := []byte(ownKeys + end)
		assert.Equal(t, same, Digest(data) == fmt.Sprintf("%x", sha256.Sum256(data)), end)
	}
}

func TestTablesOfPublicDatasets(t *testing.T) {
	want, err := Parse("t", []byte(strings.Repeat(`{"question":"?","choices":["w","x's","y","z"],"answer":3}`, 2)))
	require.NoError(t, err)
	for name, table := range map[string][2]string{
		"no header":      {"", "?,w,x's,y,z,D\n"},
		"counted from 1": {"question,A,B,C,D,answer\n", "?,w,x's,y,z,4\n"},
		"NumPy":          {"question,choices,answer\n", `?,['w' 'x\'s' 'y' 'z'],3` + "\n"},
		"Python":         {"question,choices,answer\n", `?,"['w', ""x's"", 'y', 'z']",3` + "\n"},
	} {
		got, err := Parse("t", []byte(table[0]+table[1]+table[1]))
		assert.NoError(t, err, name)
		assert.Equal(t, want, got, name)
	}
}
