package task

import "testing"

func TestPromptInTheQuestionIsNotRepeated(t *testing.T) {
	for _, query := range []string{`Why?`, `Question: Why?`, `Question: Why?\n`, `Question: Why?\nAnswer:`} {
		questions, err := Parse("q", []byte(`{"query": "`+query+`", "choices": ["a", "b"], "gold": 0}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := questions[0].Choices[0].Context; got != "Question: Why?\nAnswer:" {
			t.Errorf("%s gives the prompt %q", query, got)
		}
	}
}
