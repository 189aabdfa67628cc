package resolve

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// NoteKept says which matrices of a model lie on a grid, and what becomes of its head for
// multi-token prediction. quantized says that the model's own file is.
func (l *SizeCheck) NoteKept(c model.Config, searched *search.Space, quantized bool) {
	if on, all := space.OnGrids(searched); on.Matrices > 0 {
		size := searched.Bytes(make(search.Candidate, len(searched.Units)))
		why := "as after quantization-aware training"
		if quantized {
			why = "the model's own quantization type"
		}
		l.Note("grid    %d of %d matrices already lie on the quantization grid of %s, %s; "+
			"they keep that type where the size allows, and all of them do at %s or more",
			on.Matrices, all, strings.Join(on.Forms, " or "), why, ui.AtLeast(size))
	}
	if head := space.MTP(searched, c); head.Matrices > 0 {
		how := "unchanged"
		if at := slices.IndexFunc(head.Forms, func(form string) bool { return form != search.LevelDense }); at >= 0 {
			how = "in " + head.Forms[at]
		}
		l.Note("mtp     the MTP head is kept %s and takes %s of the file, "+
			"because calibration cannot measure how fewer bits would affect it", how, ui.Megabytes(head.Bytes))
	}
}
