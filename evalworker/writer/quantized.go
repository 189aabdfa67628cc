package writer

import (
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// KeepsQuantized reports whether the settings ask for a quantized model in the format that it has,
// with no change to its weights.
func (in Input) KeepsQuantized(ck *model.Checkpoint) bool {
	format := FormatHuggingFace
	if ck.Quantization() == FormatMLX {
		format = FormatMLX
	}
	changes := in.Folder != "" || in.Config != "" || in.Delta != "" || in.Dense != "" || in.Simulated ||
		in.Activations || in.Cache == level.CacheFP8
	return in.KeepQuantized && ck.Quantization() != "" && in.Format == format && !changes
}

// copies reports whether the export has the tensors of a model as they are stored.
func (in Input) copies(ck *model.Checkpoint) bool {
	if !in.KeepsQuantized(ck) {
		return false
	}
	_, err := ck.Copy()
	return err == nil
}

// writeCopy writes such an export.
func writeCopy(path string, ck *model.Checkpoint, progress func(done, total int64) error) (exported, error) {
	res, err := export.CopyCheckpoint(path, ck, progress)
	made := exported{bytes: res.Bytes, units: res.Units(), notes: res.Notes}
	made.format = "Hugging Face checkpoint, " + res.Format
	if res.Format == FormatMLX {
		made.format = "MLX model"
	}
	return made, fault.Mark(fault.ErrJob, err)
}
