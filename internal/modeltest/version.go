package modeltest

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Version describes one of many checkpoints of the same tiny model, which differ in their
// vocabularies. The zero value is the original. It has the tokens of [Multilingual], adds a BOS
// token and has a chat template.
type Version struct {
	SentencePiece bool
	Damaged       bool // Its norm has other weights, as if it were quantized.

	Added    []string          // special tokens after the others, with large weights
	Padding  int               // rows after all tokens, with large weights
	Swapped  [][2]int          // ids of normal tokens that change places, together with their rows
	Renamed  map[string]string // new texts of special tokens
	Settings map[string]any    // replace those of tokenizer_config.json

	Edit func(tokenizer map[string]any) // changes tokenizer.json; may be nil
}

// Folder writes the checkpoint into a new directory, and returns its path.
func (v Version) Folder(tb testing.TB) string {
	tb.Helper()
	data, tokens := multilingualTokenizer(tb, v.SentencePiece)
	m := v.model(tokens)
	dir := tb.TempDir()
	m.Write(tb, dir)
	var tokenizer map[string]any
	if err := json.Unmarshal(data, &tokenizer); err != nil {
		tb.Fatal(err)
	}
	v.editTokenizer(tokenizer, tokens)
	settings := map[string]any{
		"bos_token": "<|begin|>", "eos_token": "<|im_end|>", "add_bos_token": true,
		"chat_template": `{% for m in messages %}<|begin|>{{ m.content }}<|im_end|>{% endfor %}` +
			`{% if add_generation_prompt %}<|begin|>{% endif %}`,
	}
	maps.Copy(settings, v.Settings)
	if settings["add_bos_token"] == true {
		tokenizer["post_processor"] = beginWith(tokenizer, settings["bos_token"])
	}
	for name, content := range map[string]any{"tokenizer.json": tokenizer, "tokenizer_config.json": settings} {
		data, err := json.Marshal(content)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o644)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	return dir
}

func (v Version) model(tokens int) Model {
	const hidden = 32
	m := Model{
		Arch: "llama", Layers: 1, Hidden: hidden, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64, NormEps: 1e-5, Theta: 10000,
		Vocab: tokens, Positions: 128, BF16: true,
	}
	m.Fill()
	m.Vocab += len(v.Added) + v.Padding
	rng := rand.New(rand.NewPCG(3, uint64(m.Vocab)))
	for _, name := range []string{"model.embed_tokens.weight", "lm_head.weight"} {
		w := m.Weights[name]
		for len(w) < m.Vocab*hidden {
			w = append(w, float32(rng.IntN(5)-2))
		}
		for _, ids := range v.Swapped {
			a, b := w[ids[0]*hidden:][:hidden], w[ids[1]*hidden:][:hidden]
			for i := range a {
				a[i], b[i] = b[i], a[i]
			}
		}
		m.Weights[name], m.Shapes[name] = w, []int{m.Vocab, hidden}
	}
	if v.Damaged {
		m.Weights["model.norm.weight"] = slices.Repeat([]float32{1}, hidden)
	}
	return m
}

func (v Version) editTokenizer(tokenizer map[string]any, tokens int) {
	ids := tokenizer["model"].(map[string]any)["vocab"].(map[string]any)
	for text, id := range ids {
		for _, pair := range v.Swapped {
			if at := slices.Index(pair[:], int(id.(float64))); at >= 0 {
				ids[text] = pair[1-at]
			}
		}
	}
	added := tokenizer["added_tokens"].([]any)
	for _, token := range added {
		token := token.(map[string]any)
		if text, ok := v.Renamed[token["content"].(string)]; ok {
			token["content"] = text
		}
	}
	for i, text := range v.Added {
		added = append(added, map[string]any{"id": tokens + i, "content": text, "special": true})
	}
	tokenizer["added_tokens"] = added
	if v.Edit != nil {
		v.Edit(tokenizer)
	}
}

// beginWith returns a post-processor that puts one of a tokenizer's added tokens before a text.
func beginWith(tokenizer map[string]any, bos any) map[string]any {
	type object = map[string]any
	added := tokenizer["added_tokens"].([]any)
	at := slices.IndexFunc(added, func(token any) bool { return token.(object)["content"] == bos })
	single := []any{object{"SpecialToken": object{"id": bos, "type_id": 0}}, object{"Sequence": object{"id": "A", "type_id": 0}}}
	token := object{"id": bos, "ids": []any{added[at].(object)["id"]}, "tokens": []any{bos}}
	return object{"type": "TemplateProcessing", "single": single, "pair": single, "special_tokens": object{bos.(string): token}}
}
