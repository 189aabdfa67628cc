package cli

import (
	"context"
	"fmt"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// exportReport is what export prints.
type exportReport struct {
	evalworker.ExportResult
	Saving *saving `json:"saving,omitempty"` // only if tokens or experts were to be removed
}

// saving compares the weight files of an export with those of the model that the user gave.
type saving struct {
	Source  int64 `json:"source_bytes"`
	Written int64 `json:"written_bytes"`
	Saved   int64 `json:"saved_bytes"` // negative if the export is larger
}

// warnOfDecoding warns before the work if pruning will not keep a source's weights quantized.
func (s *session) warnOfDecoding(ctx context.Context, source string, in evalworker.ExportInput) {
	ck, err := s.resolver.OpenAny(ctx, source)
	if err != nil || in.Config != "" || in.KeepsQuantized(ck) { // The export reports errors.
		return
	}
	method := ck.Quantization()
	if ck.GGUFPath() != "" && in.IsFolder() && ck.FileBytes() < 2*ck.Config().Parameters() {
		method = "GGUF"
	}
	if method == "" {
		return
	}
	s.resolver.Say("warning this export dequantizes the source's weights (%s), so it may be larger than the source; "+
		"export in the source's own format to keep them, or quantize the result with run", method)
}

// savingOf measures what the export at a path has saved.
func (s *session) savingOf(ctx context.Context, source, path string) (*saving, error) {
	original, err := s.resolver.OpenAny(ctx, source)
	if err != nil {
		return nil, err
	}
	written, err := model.OpenAny(path)
	if err != nil {
		return nil, err
	}
	before, after := original.FileBytes(), written.FileBytes()
	return &saving{before, after, before - after}, written.Close()
}

func (s *saving) String() string {
	before, after := machine.SizeText(s.Source), machine.SizeText(s.Written)
	if s.Saved <= 0 {
		return fmt.Sprintf("nothing: the weights take %s in this format, and %s in the source", after, before)
	}
	return fmt.Sprintf("%s, %.1f %% of the model: its weights take %s instead of %s",
		machine.SizeText(s.Saved), 100*float64(s.Saved)/float64(s.Source), after, before)
}
