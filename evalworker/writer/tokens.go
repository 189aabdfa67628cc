package writer

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// tokenSample is a text to compare tokenizers on, in addition to the builtin text.
const tokenSample = " it's 1234567 WORDS\n\n\tnaïve Å ﬁ 😀 数据模型 <|im_start|>user</s> e\u0301 \x00\r\n  "

// sameTokens returns an error if the written model does not have the tokenizer that it was meant to
// get. What GGUF cannot express is no error: the export has a note about it.
func sameTokens(source, written *model.Checkpoint) error {
	text, err := corpus.Read("", "")
	if err != nil {
		return err
	}
	want, err := intendedTokenizer(source, written)
	if err != nil {
		return err
	}
	got, err := written.Tokenizer()
	if err != nil {
		return fmt.Errorf("writer: the tokenizer that was written cannot be read back: %w", err)
	}
	for _, sample := range [][]byte{[]byte(tokenSample), text.Data[:min(len(text.Data), 1<<16)]} {
		if !slices.Equal(want.Encode(sample), got.Encode(sample)) {
			return fault.Job("writer: the export was removed, because its tokenizer gives different tokens from the model's when read back")
		}
	}
	return nil
}

// intendedTokenizer returns the source's tokenizer as the format of the written model can hold it.
func intendedTokenizer(source, written *model.Checkpoint) (*tokenizer.Tokenizer, error) {
	if written.GGUFPath() == "" {
		return source.Tokenizer()
	}
	v, err := source.Vocabulary()
	if err != nil {
		return nil, err
	}
	return v.Tokenizer()
}
