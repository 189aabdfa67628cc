package export

import (
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// checkTokenizer returns an error if the tokenizer is so damaged that an export would be useless in
// every format. A tokenizer that merely cannot be read here can still be copied.
func checkTokenizer(ck *model.Checkpoint) error {
	if _, err := ck.Tokenizer(); errors.Is(err, tokenizer.ErrDamaged) {
		return err
	}
	if v, err := ck.Vocabulary(); err == nil && v.Check() != nil {
		return fmt.Errorf("export: %w", v.Check())
	}
	return nil
}
