package export

import (
	"strings"
	"testing"

	"github.com/paretopress/paretopress/objective"
)

// TestCard looks for the required content of a card.
func TestCard(t *testing.T) {
	seed := uint64(7)
	units := GGUFResult{Tensors: []Tensor{
		{Name: "blk.0.attn_norm.weight", Type: "f32", Bytes: 4},
		{Name: "blk.0.attn_q.weight", Unit: "model.layers.0.self_attn.q_proj", Level: "q4_K", Type: "q4_K", Bytes: 144},
		{Name: "blk.0.attn_k.weight", Unit: "model.layers.0.self_attn.k_proj", Level: "gptq-3b-g64", Type: "f16", Bytes: 512},
		{Name: "output.weight", Unit: "lm_head", Level: "q4_K", Type: "q4_K", Bytes: 288},
	}}.Units()
	card := string(Card{
		Title: "x.gguf", Format: "GGUF", Bytes: 1000, Files: []CardFile{{"x-00001-of-00002.gguf", "1234"}, {"x-00002-of-00002.gguf", "5678"}}, Base: "models/a|b", Digest: "abcd", Command: "paretopress export", Text: "t.txt", TextDigest: "ef01",
		Seed: &seed, SeqLen: 512, Scores: []CardScore{{Name: "dense", Bytes: 9, Scores: objective.Scores[objective.Mean]{NLL: objective.Mean{Value: 1.5, Error: 0.25}}, Windows: 3, ScoredWith: "exact"}},
		Check: "equal", Units: units, Dropped: []string{"model.layers.1.mlp"}, Notes: []string{"A note."},
	}.Markdown())
	for _, want := range []string{
		"# x.gguf\n", "| base | `a\\|b` |", "| SHA-256 of the base | `abcd` |", "| bytes | 1000 |\n| SHA-256 of x-00001-of-00002.gguf | `1234` |\n| SHA-256 of x-00002-of-00002.gguf | `5678` |\n", "| made by | `paretopress export` |",
		"| search seed | 7 |", "`ef01`", "| read back | equal |", "\nA note.\n", "windows of 512 tokens by `paretopress` with exact numerics",
		"| dense | 9 | 3 | 0.00000 ± 0.00000 | 1.50000 ± 0.25000 |", "| f16 | 1 | 512 |\n| q4_K | 2 | 432 |", "Dropped: `model.layers.1.mlp`.",
		"| model.layers.0.self_attn.k_proj | gptq-3b-g64 | f16 | 512 |",
	} {
		if !strings.Contains(card, want) {
			t.Errorf("no %q in\n%s", want, card)
		}
	}
}

// TestCardToPublish checks what others see of the machine, and that names stay text.
func TestCardToPublish(t *testing.T) {
	c := Card{
		Title: "a<img src=x> b_1.gguf", Format: "GGUF, architecture llama", Base: "/home/me/models/it's `new`.gguf", Text: "/home/me/private/diary.txt,/srv/b c/notes",
		Origin:  Origin{BaseModel: "owner/name", License: "apache-2.0", Languages: []string{"en", "fr"}, Tags: []string{"chat", "GGUF", "base_model:other/x", "onnx", "safetensors", "transformers.js"}},
		Command: `paretopress run --model '/home/me/models/it'\''s new.gguf' --text=/home/me/a.txt,~/b.txt --teacher hf:owner/name --bank '/srv/my banks' --target size=90MB --out ../x/y`,
	}
	card := string(c.Markdown())
	for _, want := range []string{
		"---\nbase_model: owner/name\nbase_model_relation: quantized\nlicense: apache-2.0\nlanguage:\n    - en\n    - fr\ntags:\n    - paretopress\n    - gguf\n    - chat\n---\n\n# a\\<img src=x\\> b_1.gguf\n",
		"`` it's `new`.gguf ``", "| text | `diary.txt,notes` |",
		`paretopress run --model 'it'\''s new.gguf' --text=a.txt,b.txt --teacher hf:owner/name --bank 'my banks' --target size=90MB --out y`,
	} {
		if !strings.Contains(card, want) {
			t.Errorf("no %q in\n%s", want, card)
		}
	}
	for _, secret := range []string{"/home", "/srv", "<img"} {
		if strings.Contains(strings.ReplaceAll(card, `\<`, ""), secret) {
			t.Errorf("%q is in\n%s", secret, card)
		}
	}
	c.Tuned = true
	if tuned := string(c.Markdown()); !strings.Contains(tuned, "\nbase_model_relation: finetune\n") {
		t.Errorf("the card of a fine-tuned model:\n%s", tuned)
	}
	if !IsCard([]byte(card)) {
		t.Error("the card is not known as one")
	}
	if !MadeBy([]byte(card), c.Command) || MadeBy([]byte(card), c.Command+"z") || MadeBy([]byte(card), strings.TrimSuffix(c.Command, "y")) {
		t.Error("the card is not known as that of its command alone")
	}
}

// A measured speed stands after the notes, once, and leaves the rest of the card as it is.
func TestCardWithSpeed(t *testing.T) {
	c := Card{Title: "x.gguf", Format: "GGUF", Digest: "abcd", Command: "paretopress run", Notes: []string{"A note."}}
	card := WithSpeed(WithSpeed(c.Markdown(), "12 tokens a second."), "13 tokens a second on <a card>.")
	c.Notes = append(c.Notes, "Measured speed: 13 tokens a second on <a card\\>.")
	if want := c.Markdown(); string(card) != string(want) || !MadeBy(card, c.Command) {
		t.Errorf("got\n%s\nwant\n%s", card, want)
	}
}
