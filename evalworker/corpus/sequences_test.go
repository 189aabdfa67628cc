package corpus

import (
	"fmt"
	"strings"
	"testing"
)

func TestSequences(t *testing.T) {
	const first = `{"input_ids": [1, 2, 3], "prompt_length": 2}` + "\n"
	for second, want := range map[string]string{
		`{"input_ids": [4, 5], "prompt_length": 1}`:          "[[1 2 3 4] [4 5 1 2]] [[2 3] [1 2]] <nil>",
		`{"input_ids": [4, 9], "prompt_length": 1}`:          "a.jsonl:2: input_ids: the model's token ids are 0 to 8",
		`{"input_ids": "4 5", "prompt_length": 1}`:           "want a list",
		`{"input_ids": [4, 5], "prompt_length": 2}`:          "prompt_length: want",
		`{"input_ids": [1, 2, 3, 4, 5], "prompt_length": 1}`: "raise --seq-len",
		`{"text": "words"}`:                                  "no input_ids",
	} {
		var w Windows
		records, err := Records("a.jsonl", []byte(first+second))
		if err == nil {
			w, err = cutSequences(records, 9, 4, 0)
		}
		if got := fmt.Sprint(w.Tokens, w.Answers(), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", second, got, want)
		}
	}
}
