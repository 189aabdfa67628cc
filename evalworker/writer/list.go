package writer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
)

// Formats that list levels for other programs and hold no weights.
const (
	FormatRecipe   = "recipe"   // for llm-compressor, which builds the levels again
	FormatEvoPress = "evopress" // EvoPress's files of levels or of dropped sub-blocks
)

// Lists reports whether a format lists levels without weights.
func Lists(format string) bool { return format == FormatRecipe || format == FormatEvoPress }

// list writes the levels of the candidate for another program.
func (in Input) list(x *Subject) (Result, error) {
	c, levels := x.Slot.Config(), x.Levels.ExpandFor(x.Slot.Config())
	var data []byte
	var err error
	switch {
	case in.Format == FormatRecipe:
		data, err = export.Recipe(c, levels)
	case slices.Contains(slices.Collect(maps.Values(levels)), level.Drop):
		data, err = levels.EvoPressDrops(c)
	default:
		data, err = levels.EvoPressLevels(c)
	}
	if err != nil {
		return Result{}, fault.Job("writer: --format %s: %w", in.Format, err)
	}
	write := durable.Publish // fails if another program has created the file in the meantime
	if in.Force {
		write = durable.Write
	}
	if err := write(in.Out, data); err != nil {
		return Result{}, fmt.Errorf("writer: --out: %w", err)
	}
	return Result{Path: in.Out, Bytes: int64(len(data)), Format: in.Format}, nil
}
