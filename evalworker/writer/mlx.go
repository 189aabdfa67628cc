package writer

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

func (in Input) mlx() export.MLXOptions {
	return export.MLXOptions{Dtype: strings.ToUpper(in.Dense), Simulated: in.Simulated}
}

// writeMLX writes a candidate as a folder for MLX.
func (in Input) writeMLX(path string, ck *model.Checkpoint, cand model.Variant, progress func(done, total int64) error) (exported, error) {
	o := in.mlx()
	o.Progress = progress
	res, err := export.MLX(path, ck, cand, o)
	if err != nil {
		return exported{}, fault.Mark(fault.ErrJob, err)
	}
	return exported{
		bytes: res.Bytes, format: "MLX model; scales, biases and norms in " + res.Dtype, units: res.Units(), rounded: res.Rounded, notes: res.Notes,
		coarse: res.Dtype == "BF16" && slices.ContainsFunc(res.Rounded, func(name string) bool { return strings.HasSuffix(name, "norm.weight") }),
	}, nil
}

// mlxUse returns the paragraph of a card that says how to run the folder.
func (in Input) mlxUse() string {
	return "This model is for MLX on Apple silicon. To try it, run `pip " +
		"install mlx-lm` and then `mlx_lm.generate --prompt Hello --model " + filepath.Base(in.Out) + "`."
}
