package export

import (
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// FolderFiles returns the sorted names of the files beside the weights that [HuggingFace] writes for
// a model, or that [MLX] writes if mlx is set. The names have slashes. It returns the errors that
// writing these files would give, such as for a tokenizer that cannot be converted, and it reads no
// weights.
func FolderFiles(ck *model.Checkpoint, mlx bool) ([]string, error) {
	var files func() (map[string][]byte, error)
	if mlx {
		e, err := newMLXExport(ck, MLXOptions{})
		if err != nil {
			return nil, err
		}
		files = func() (map[string][]byte, error) { return e.files(nil) }
	} else {
		e, err := newHFExport(ck, nil, HFOptions{})
		if err != nil {
			return nil, fmt.Errorf("export: %w", err)
		}
		files = e.files
	}
	made, err := files()
	if err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	return slices.Sorted(maps.Keys(made)), nil
}
