package llama

import (
	"context"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// CheckRotation returns an error if the libraries that the options select are too old for files with
// rotated matrices. The error matches [fault.ErrJob]. If there are no usable libraries it returns
// nil, since the engine can compute such files without them.
func CheckRotation(ctx context.Context, o Options) error {
	child, err := Open(ctx, o)
	if err != nil {
		return ctx.Err()
	}
	defer child.Close()
	return checkRotation(child.Library)
}

func checkRotation(l llama.Library) error {
	if !l.OlderThan(model.RotationSince) {
		return nil
	}
	return fault.Job("files with rotated matrices need llama.cpp %s or later, and the one in %s (%s) does not apply the rotation: %s",
		model.RotationSince, l.Folder, l.Version, llama.UseRelease)
}

// checkFile returns an error if the libraries would compute a model wrongly without noticing.
func checkFile(l llama.Library, ck *model.Checkpoint) error {
	if !ck.Rotated() {
		return nil
	}
	return checkRotation(l)
}
