package vocab

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// A model has its [Record] as JSON under one of these keys.
const (
	ggufKey   = "paretopress.pruned_vocabulary"
	configKey = "pruned_vocabulary"
)

// Record is what a pruned model says about its vocabulary. It names no local path.
type Record struct {
	Before    int      `json:"tokens_before"`
	After     int      `json:"tokens"`
	Saved     int64    `json:"bytes_saved"` // of the original's tensors, as they were stored
	Languages []string `json:"languages,omitempty"`
	FromText  bool     `json:"from_text,omitempty"`
	Scripts   Scripts  `json:"scripts"`
	Encoder   bool     `json:"encoder,omitempty"`    // The original has a vision or audio encoder.
	BaseModel string   `json:"base_model,omitempty"` // the original's owner/name on the Hub
	Digest    string   `json:"base_sha256"`
}

// RecordOf returns the record of a model, or nil if its vocabulary was not pruned.
func RecordOf(ck *model.Checkpoint) *Record {
	data := []byte(ck.Metadata().String(ggufKey))
	if config, err := ck.ReadFile(configFile); err == nil {
		members, _ := ordered.Parse(config) // The model could not have been opened otherwise.
		data = members.Get(configKey)
	}
	var r *Record
	if json.Unmarshal(data, &r) != nil {
		return nil
	}
	return r
}

// RecordAt is [RecordOf] for the model at a path. It returns nil if that cannot be opened.
func RecordAt(path string) *Record {
	ck, err := model.OpenAny(path)
	if err != nil {
		return nil
	}
	defer func() { _ = ck.Close() }() // opened for reading only
	return RecordOf(ck)
}

// WriteGGUF adds the record to the metadata of a file. A nil record adds nothing.
func (r *Record) WriteGGUF(m *gguf.Metadata) {
	if r != nil {
		m.Set(ggufKey, strings.TrimSpace(string(durable.EncodeJSON(r))))
	}
}

// WriteConfig adds the record to a config.json. A nil record adds nothing.
func (r *Record) WriteConfig(config *ordered.Object) {
	if r != nil {
		config.Set(configKey, r)
	}
}

// Suffix returns what the names of pruned models end with, such as -vocab-de-en or -vocab-24k.
func (r *Record) Suffix() string {
	const mostLanguages = 4
	switch {
	case !r.FromText && len(r.Languages) <= mostLanguages:
		return "-vocab-" + strings.Join(r.Languages, "-")
	case r.After < 1000:
		return fmt.Sprintf("-vocab-%d", r.After)
	}
	return fmt.Sprintf("-vocab-%dk", (r.After+500)/1000)
}

// Notes says what was removed and what was lost. The lines begin in lower case and have no period.
// They name no size, since that depends on each file's format. A nil record has none.
func (r *Record) Notes() []string {
	if r == nil {
		return nil
	}
	purpose, others := strings.Join(r.Languages, ", "), "languages in other scripts"
	if r.FromText {
		purpose = strings.TrimPrefix(purpose+" and a sample of text", " and ")
		others = "other languages and subjects"
	}
	misfits := "the original's draft models and its LoRA adapters on the embedding or output layer no longer fit"
	if r.Encoder {
		misfits += ", nor does a vision or audio encoder that relies on token ids"
	}
	return []string{
		fmt.Sprintf("the vocabulary is pruned from %d to %d tokens for %s; %s now need more tokens and get worse",
			r.Before, r.After, purpose, others),
		"token ids have changed, so " + misfits,
	}
}

// Paragraph returns the notes as text for a model card or a report.
func (r *Record) Paragraph() (text string) {
	for _, note := range r.Notes() {
		text += strings.ToUpper(note[:1]) + note[1:] + ". "
	}
	return text + "KL divergences are measured over the kept tokens."
}
