package tokenizer

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// settings are the members of a JSON object. Members of an unexpected type are ignored, as by the
// programs that use these files.
type settings map[string]json.RawMessage

// settings reads a JSON object from another file of the folder; it is empty if the file does not
// exist.
func (t *Folder) settings(name string) (s settings, err error) {
	err = t.decode(name, &s)
	return s, err
}

// text returns a string, or the content of a token written as an object.
func (s settings) text(key string) string {
	var text string
	if json.Unmarshal(s[key], &text) == nil {
		return text
	}
	var token struct {
		Content string `json:"content"`
	}
	if json.Unmarshal(s[key], &token) == nil {
		return token.Content
	}
	return ""
}

// number returns a token's number, or -1 if there is none.
func (s settings) number(key string) int {
	var n *int
	if json.Unmarshal(s[key], &n) != nil || n == nil || *n < 0 {
		return -1
	}
	return *n
}

// postJSON is a post-processor: it adds tokens to an encoded text.
type postJSON struct {
	Type       string      `json:"type"`
	Processors []postJSON  `json:"processors"`
	Single     []pieceJSON `json:"single"` // TemplateProcessing
}

// pieceJSON is a piece of a template: a token, or else the text.
type pieceJSON struct {
	Special *struct {
		ID string `json:"id"`
	} `json:"SpecialToken"`
}

// ends returns the tokens that the post-processor puts before and after a text; empty: none.
func (j *tokenizerJSON) ends() (first, last string, err error) {
	if len(j.PostProcessor) == 0 {
		return "", "", nil
	}
	var post postJSON
	if err := json.Unmarshal(j.PostProcessor, &post); err != nil {
		return "", "", fault.Malformed("post_processor: %v", err)
	}
	list := post.Processors
	if post.Type != "Sequence" {
		list = []postJSON{post}
	}
	for _, p := range list {
		if n := len(p.Single); p.Type == "TemplateProcessing" && n > 1 {
			if s := p.Single[0].Special; s != nil {
				first = s.ID
			}
			if s := p.Single[n-1].Special; s != nil {
				last = s.ID
			}
		}
	}
	return first, last, nil
}

// graniteVocab is the size of a vocabulary whose models in Llama's class never start with BOS,
// whatever their files say. llama.cpp's converter has the same exception.
const graniteVocab = 49152

// specials reads the special tokens, and whether they are added to texts.
func (t *Folder) specials(v *Vocabulary, j *tokenizerJSON, cfg settings) error {
	var model settings
	if err := json.Unmarshal(t.Model, &model); err != nil {
		return fmt.Errorf("config.json: %w", fault.Malformed("%v", err))
	}
	names := map[string]string{}
	for _, name := range []string{"bos", "eos", "unk", "pad"} {
		names[name] = cfg.text(name + "_token")
	}
	// What the post-processor does counts, and add_bos_token only without one: transformers reads
	// the flags for other tokenizers.
	decided := j != nil && len(j.PostProcessor) > 0 && string(j.PostProcessor) != "null"
	if decided {
		first, last, err := j.ends()
		if err != nil {
			return fmt.Errorf("tokenizer.json: %w", err)
		}
		v.AddBOS, v.AddEOS = false, false
		if first != "" {
			if cfg == nil {
				names["bos"] = first
			}
			v.AddBOS = first == names["bos"] || first == cfg.text("cls_token")
		}
		if last != "" {
			names["eos"], v.AddEOS = last, true
		}
	}
	for name, id := range map[string]*int{"bos": &v.BOS, "eos": &v.EOS, "unk": &v.Unknown, "pad": &v.Pad} {
		if n := j.find(v, names[name]); n >= 0 {
			*id = n
		} else if n := model.number(name + "_token_id"); n >= 0 && n < t.Rows {
			*id = n
		}
	}
	if !decided { // null has no effect
		_ = json.Unmarshal(cfg["add_bos_token"], &v.AddBOS)
		_ = json.Unmarshal(cfg["add_eos_token"], &v.AddEOS)
	}
	if (t.Arch == "llama" || t.Arch == "mistral") && t.Rows == graniteVocab {
		v.AddBOS = false
	}
	if v.Kind == Gemma4 {
		// The model needs BOS, although its tokenizer.json may leave that to the chat template.
		v.AddBOS, v.Mask = true, j.find(v, cfg.text("mask_token"))
	}
	return nil
}

// find returns the number of a token by its text, preferring added tokens, or -1 if there is none.
func (j *tokenizerJSON) find(v *Vocabulary, text string) int {
	if text == "" {
		return -1
	}
	if j != nil {
		for _, a := range j.Added {
			if a.Content == text {
				return int(a.ID)
			}
		}
	}
	for id, t := range v.Tokens {
		if t.Text == text && t.Type != TokenUnused {
			return id
		}
	}
	return -1
}

// TemplateFolder holds chat templates beside chat_template.jinja, each in the file NAME.jinja.
const TemplateFolder = "additional_chat_templates"

// chatTemplates reads the chat templates: chat_template.jinja with those in [TemplateFolder], or
// else chat_template in tokenizer_config.json, either one or several named ones, or else
// chat_template.json.
func (t *Folder) chatTemplates(v *Vocabulary, cfg settings) error {
	data, err := t.read("chat_template.jinja")
	if err != nil {
		return err
	}
	if data != nil {
		v.ChatTemplate = string(data)
	}
	if t.Glob != nil {
		for _, file := range t.Glob(TemplateFolder + "/*.jinja") {
			more, err := t.read(file)
			if err != nil {
				return err
			}
			v.addTemplate(strings.TrimSuffix(path.Base(file), ".jinja"), string(more))
		}
	}
	if v.ChatTemplate != "" || v.ChatTemplates != nil {
		return nil
	}
	raw := cfg["chat_template"]
	if len(raw) == 0 || string(raw) == "null" {
		beside, err := t.settings("chat_template.json")
		if err != nil {
			return err
		}
		if raw = beside["chat_template"]; len(raw) == 0 || string(raw) == "null" {
			return nil
		}
	}
	if json.Unmarshal(raw, &v.ChatTemplate) == nil {
		return nil
	}
	var list []struct {
		Name     string `json:"name"`
		Template string `json:"template"`
	}
	if err := json.Unmarshal(raw, &list); err != nil {
		return fault.Malformed("chat_template is neither a string nor a list of named templates")
	}
	for _, n := range list {
		v.addTemplate(n.Name, n.Template)
	}
	return nil
}
