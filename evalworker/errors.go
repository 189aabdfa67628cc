package evalworker

import (
	"context"
	"errors"
	"io/fs"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
)

// classify marks errors of an activity that Temporal must not retry. This is the only place that
// decides it. All errors that are not listed, such as a full disk, a network failure or a lost
// mount, may be gone at the next attempt. Cancellation is returned unchanged.
func classify(err error) error {
	kinds := []struct {
		is       error
		typeName string
	}{
		{fault.ErrChanged, workflows.ErrOtherModel}, // first, since it can wrap a conflict
		{durable.ErrConflict, workflows.ErrLogConflict},
		{bank.ErrOtherModel, workflows.ErrOtherModel},
		{bank.ErrOtherBuild, workflows.ErrOtherModel},
		{bank.ErrCorrupt, workflows.ErrCorrupt},
		{fault.ErrDamaged, workflows.ErrCorrupt},
		{fault.ErrCandidate, workflows.ErrBadCandidate},
		{fault.ErrJob, workflows.ErrBadSpec},
		{hub.ErrPermanent, workflows.ErrBadSpec},
		{fault.ErrMalformed, workflows.ErrBadSpec},
		{fault.ErrUnsupported, workflows.ErrBadSpec},
		{fault.ErrNotFinite, workflows.ErrBadSpec},
		{fs.ErrPermission, workflows.ErrBadSpec},
		{store.ErrNotFound, workflows.ErrLost},
	}
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	for _, k := range kinds {
		if errors.Is(err, k.is) {
			return workflows.Permanent(k.typeName, err)
		}
	}
	if errors.Is(err, fault.ErrUnavailable) {
		return workflows.Later(err)
	}
	return err
}
