package hub

import (
	"context"
	"fmt"
)

// Latest asks the hub which commit the revision of a reference is now. Unlike [Client.Fetch] it
// downloads nothing and never answers from the cache. Errors are as for Fetch.
func (c *Client) Latest(ctx context.Context, ref Ref) (commit string, err error) {
	f := &fetch{Client: c, ref: ref, report: func(Progress) {}}
	if f.environment, err = readEnvironment(c.getenv); err == nil && f.offline {
		err = permanentf("HF_HUB_OFFLINE is set, and only the hub knows the newest commit")
	}
	var l listing
	if err == nil {
		l, err = f.list(ctx, maxTries)
	}
	if err != nil {
		return "", fmt.Errorf("hub: %s: %w", ref.Repo(), err)
	}
	return l.Commit, nil
}
