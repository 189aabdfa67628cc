package task

import (
	"reflect"
	"strings"
	"testing"
)

// TestLayouts checks the contexts and texts that each layout gives against the harness's prompts.
func TestLayouts(t *testing.T) {
	for _, c := range []struct {
		name, line string
		want       Question
	}{
		{"own, index", `{"question": "What floats?", "choices": ["a cork", "a nail", "lead"], "answer": 0}`,
			Question{[]Choice{{"Question: What floats?\nAnswer:", " a cork"}, {"Question: What floats?\nAnswer:", " a nail"}, {"Question: What floats?\nAnswer:", " lead"}}, 0}},
		{"own, letter", `{"question": "What floats?", "choices": ["lead", "a cork"], "answer": "B"}`,
			Question{[]Choice{{"Question: What floats?\nAnswer:", " lead"}, {"Question: What floats?\nAnswer:", " a cork"}}, 1}},
		{"ARC, letters", `{"id": "x", "question": "What is wet?", "choices": {"text": ["rain", "sand"], "label": ["A", "B"]}, "answerKey": "B"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"ARC, digits", `{"id": "x", "question": "What is wet?", "choices": {"text": ["rain", "sand"], "label": ["1", "2"]}, "answerKey": "1"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 0}},
		{"ARC of AI2", `{"id": "x", "question": {"stem": "What is wet?", "choices": [{"text": "rain", "label": "A"}, {"text": "sand", "label": "B"}]}, "answerKey": "B"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"ARC of AI2, digits", `{"id": "x", "question": {"stem": "What is wet?", "choices": [{"text": "rain", "label": "1"}, {"text": "sand", "label": "2"}]}, "answerKey": "1"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 0}},
		{"ARC, small letter", `{"question": "What is wet?", "choices": {"text": ["rain", "sand"], "label": ["A", "B"]}, "answerKey": "b"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"ARC, digits and a letter", `{"question": "What is wet?", "choices": {"text": ["rain", "sand"], "label": [1, 2]}, "answerKey": "B"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"ARC, letters and a digit", `{"question": "What is wet?", "choices": {"text": ["rain", "sand"], "label": ["A", "B"]}, "answerKey": 1}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 0}},
		{"choices with labels", `{"question": "What is wet?", "choices": [{"text": "rain", "label": "A"}, {"text": "sand", "label": "B"}], "answer": "a"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 0}},
		{"choices without labels", `{"question": "What is wet?", "choices": ["rain", "sand"], "answerKey": "B"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"own, small letter", `{"question": "What is wet?", "choices": ["rain", "sand"], "answer": "b"}`,
			Question{[]Choice{{"Question: What is wet?\nAnswer:", " rain"}, {"Question: What is wet?\nAnswer:", " sand"}}, 1}},
		{"numbers", `{"question": "Two and two?", "choices": [4, 5.0], "answer": 0}`,
			Question{[]Choice{{"Question: Two and two?\nAnswer:", " 4"}, {"Question: Two and two?\nAnswer:", " 5.0"}}, 0}},
		{"PIQA, numbers", `{"goal": "two and two", "sol1": 4, "sol2": 5, "label": 0}`,
			Question{[]Choice{{"Question: two and two\nAnswer:", " 4"}, {"Question: two and two\nAnswer:", " 5"}}, 0}},
		{"HellaSwag", `{"ind": 3, "activity_label": "Baking", "ctx_a": "Ann opens the oven. [title] Bread [step] First", "ctx_b": "ann of Bath", "ctx": "unused", "endings": ["takes [substeps] the loaf.", "[step] flies."], "label": "1"}`,
			Question{[]Choice{{"Baking: Ann opens the oven.. Bread First Ann of bath", " takes the loaf."}, {"Baking: Ann opens the oven.. Bread First Ann of bath", "  flies."}}, 1}},
		{"HellaSwag, whole context", `{"ctx": "Ann opens the oven. She", "endings": ["smiles.", "flies."], "label": 0}`,
			Question{[]Choice{{"Ann opens the oven. She", " smiles."}, {"Ann opens the oven. She", " flies."}}, 0}},
		{"PIQA", `{"goal": "dry a cup", "sol1": "use a towel", "sol2": "use a river", "label": 0}`,
			Question{[]Choice{{"Question: dry a cup\nAnswer:", " use a towel"}, {"Question: dry a cup\nAnswer:", " use a river"}}, 0}},
		{"WinoGrande", `{"sentence": "The cup fit in the bag as the _ was small.", "option1": "bag", "option2": "cup", "answer": "2"}`,
			Question{[]Choice{{"The cup fit in the bag as the bag", " was small."}, {"The cup fit in the bag as the cup", " was small."}}, 1}},
		{"MMLU", `{"question": "Two and two? ", "subject": "abstract_algebra", "choices": ["3", "4"], "answer": 1}`,
			Question{[]Choice{
				{"The following are multiple choice questions (with answers) about abstract algebra.\n\nTwo and two?\nA. 3\nB. 4\nAnswer:", " A"},
				{"The following are multiple choice questions (with answers) about abstract algebra.\n\nTwo and two?\nA. 3\nB. 4\nAnswer:", " B"}}, 1}},
	} {
		got, err := Parse("t.jsonl", []byte(c.line+"\n\n"))
		if err != nil || !reflect.DeepEqual(got, Task{c.want}) {
			t.Errorf("%s: %+v, %v\nwant %+v", c.name, got, err, c.want)
		}
	}
}

func TestBadLines(t *testing.T) {
	const good = `{"question": "?", "choices": ["a", "b"], "answer": 0}` + "\n"
	for _, c := range []struct{ line, want string }{
		{`{"question": "?", "choices": ["a", "b"]}`, "no answer"},
		{`{"question": "?", "choices": ["a", "b"], "answer": null}`, "no answer"},
		{`{"question": "?", "choices": ["a"], "answer": 0}`, "at least 2 choices, not 1"},
		{`{"question": "?", "answer": 0}`, "at least 2 choices, not 0"},
		{`{"question": "?", "choices": ["a", "b"], "answer": 2}`, "answer 2"},
		{`{"question": "?", "choices": ["a", " "], "answer": 0}`, "at least 2 choices, not 1"},
		{`{"question": "?", "choices": {"text": ["a", "b"], "label": ["A", "B", "C"]}, "answerKey": "C"}`, "answer C"},
		{`{"question": "?", "choices": {"text": ["a", "b"], "label": ["A", "B"]}}`, "no answer"},
		{`{"ctx": "He", "endings": ["a", "b"], "label": ""}`, "no answer"},
		{`{"goal": "?", "sol1": "a", "sol2": "b", "label": -1}`, "answer -1"},
		{`{"sentence": "no gap", "option1": "a", "option2": "b", "answer": "1"}`, "blank"},
		{`{"sentence": "a _ gap", "option1": "a", "answer": "1"}`, "at least 2 choices, not 1"},
		{`{"question": "?", "choices": {"text": ["a", "b"], "label": ["A", "B"]}, "answerKey": "3"}`, "answer 3"},
		{`{"question": {"stem": "?", "choices": [{"text": "a", "label": "A"}, {"text": "b"}]}, "answerKey": "A"}`, "1 of 2 choices have a label"},
		{`{"question": "?", "choices": [["a"], "b"], "answer": 0}`, "want a string or a number"},
		{`{"text": "prose"}`, "no question"},
		{`prose`, "invalid character"},
	} {
		if _, err := Parse("t.jsonl", []byte(good+c.line)); err == nil || !strings.HasPrefix(err.Error(), "t.jsonl:2: ") || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.line, err, c.want)
		}
	}
	if task, err := Parse("t.jsonl", []byte(`{"question": "a", "choices": ["b", "c"], "answer": 1.0}`)); err != nil || task[0].Answer != 1 {
		t.Errorf("an answer 1.0: %v, %v", task, err)
	}
	if task, err := Parse("t.json", []byte("["+good+",\n"+good+"]\r\n")); err != nil || len(task) != 2 {
		t.Errorf("a list: %v, %v", task, err)
	}
	if _, err := Parse("t.json", []byte("["+good+",\n]")); err == nil || !strings.HasPrefix(err.Error(), "t.json:3: ") {
		t.Errorf("a comma too many: %v", err)
	}
	if task, err := Parse("t.jsonl", []byte("\ufeff"+good)); err != nil || len(task) != 1 {
		t.Errorf("a byte-order mark: %v, %v", task, err)
	}
	if task, err := Parse("t.jsonl", []byte("```json\n// two questions\n"+good+"# the second\n"+good+"```\n")); err != nil || len(task) != 2 {
		t.Errorf("comments, and a block of Markdown: %v, %v", task, err)
	}
	if _, err := Parse("t.jsonl", []byte("\n")); err == nil || !strings.Contains(err.Error(), "t.jsonl has no questions") {
		t.Errorf("empty: %v", err)
	}
}

// words is a tokenizer that joins a blank with the word after it, as most do. Each token is the
// length of a word.
func words(text []byte) (ids []int32) {
	for i, b := range text {
		if i == 0 || b == ' ' {
			ids = append(ids, 0)
		}
		ids[len(ids)-1]++
	}
	return ids
}

func TestEncode(t *testing.T) {
	q := Question{Choices: []Choice{{"He is", " old now"}, {"He is ", "here"}, {"He", " was a very old man"}}}
	got := Task{q}.Encode(words, 4)
	want := Tokens{Windows: [][]int32{{2, 3, 4, 4}, {2, 3, 5}, {2, 5, 4, 4}}, Starts: []int{2, 2, 1}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestAnswers(t *testing.T) {
	task := Task{
		{Choices: []Choice{{"", " ab"}, {"", " abcdefgh"}}, Answer: 1},
		{Choices: []Choice{{"", " "}, {"", " b"}, {"", " c"}, {"", " d"}}, Answer: 3}, // the first is empty
	}
	// The second choice of the first question is less likely as a whole, but likelier per byte.
	if got := task.Answers([]float64{2, 4, 1, 3, 3, 4}); !reflect.DeepEqual(got, []int{1, 1}) {
		t.Errorf("answers %v", got)
	}
	if got := task.Key(); !reflect.DeepEqual(got, []int{1, 3}) {
		t.Errorf("key %v", got)
	}
	if got := task.Chance(); got != 0.375 {
		t.Errorf("chance %v", got)
	}
}
