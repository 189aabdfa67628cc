package hub

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// Latest asks the hub which commit the revision of a reference is now. Unlike [Client.Fetch] it
// downloads nothing and never answers from the cache. Errors are as for Fetch.
func (c *Client) Latest(ctx context.Context, ref Ref) (commit string, err error) {
	l, err := c.newFetch(ref, nil).listOnline(ctx, "knows the newest commit")
	if err != nil {
		return "", fmt.Errorf("hub: %s: %w", ref.Repo(), err)
	}
	return l.Commit, nil
}

// SameModel reports whether the model of a reference is the same at another commit, apart from its
// card and its licence files. It compares the hashes that the hub gives, and downloads nothing.
// Errors are as for [Client.Fetch].
func (c *Client) SameModel(ctx context.Context, ref Ref, commit string) (bool, error) {
	other := ref
	other.Revision = commit
	var tags [2]map[string]string
	for i, r := range []Ref{ref, other} {
		var err error
		if tags[i], err = c.newFetch(r, nil).modelTags(ctx); err != nil {
			return false, fmt.Errorf("hub: %s: %w", ref.Repo(), err)
		}
	}
	return maps.Equal(tags[0], tags[1]), nil
}

// listOnline is [fetch.list] for a question that the cache cannot answer. only says what only the
// hub can.
func (f *fetch) listOnline(ctx context.Context, only string) (l listing, err error) {
	if f.environment, err = readEnvironment(f.getenv); err != nil {
		return l, err
	}
	if f.offline {
		return l, permanentf("HF_HUB_OFFLINE is set, and only the hub %s", only)
	}
	return f.list(ctx, maxTries)
}

// modelTags returns the entity tags, by name, of the files that a model's computation depends on.
func (f *fetch) modelTags(ctx context.Context) (tags map[string]string, err error) {
	l, err := f.listOnline(ctx, "can compare commits")
	if err != nil {
		return nil, err
	}
	names, err := l.choose(f.ref)
	if err != nil {
		return nil, err
	}
	if f.ref.File == "" {
		names = append(names, l.withSuffix(".safetensors")...)
	}
	tags = map[string]string{}
	for _, name := range slices.DeleteFunc(names, describes) {
		b, err := f.describe(ctx, l.Commit, name)
		if err != nil {
			return nil, err
		}
		tags[name] = b.etag
	}
	return tags, nil
}
