package evalworker

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/activity"

	"github.com/paretopress/paretopress/workflows"
)

// beater is the part of Temporal's client that records heartbeats.
type beater interface {
	RecordActivityHeartbeat(ctx context.Context, taskToken []byte, details ...any) error
}

// heartbeat tells the server that the activity of ctx is alive, and its progress.
func heartbeat(ctx context.Context, details ...any) {
	info := activity.GetInfo(ctx)
	if !alive(ctx, activity.GetClient(ctx), info.TaskToken, info.HeartbeatTimeout, details...) {
		activity.RecordHeartbeat(ctx, details...)
	}
}

// alive records a heartbeat and reports whether the activity goes on: the server took it, or was
// too busy to answer, as on a machine that computes on all cores, so that the next heartbeat may
// come in time. Otherwise [activity.RecordHeartbeat] finds out why and cancels ctx; used alone, it
// would cancel ctx, and lose the work, whenever an answer takes longer than two seconds.
func alive(ctx context.Context, c beater, token []byte, timeout time.Duration, details ...any) bool {
	call, cancel := context.WithTimeout(ctx, max(timeout, workflows.HeartbeatDelay))
	defer cancel()
	err := c.RecordActivityHeartbeat(call, token, details...)
	return err == nil || call.Err() != nil || errors.As(err, new(*serviceerror.DeadlineExceeded)) || errors.Is(err, context.DeadlineExceeded)
}
