package evaluator

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/model"
)

// Locate returns the path of a model reference for [model.Open]: the reference itself, or the local
// copy of a model on the Hugging Face hub, which is downloaded if necessary.
func Locate(ctx context.Context, ref string, h *hub.Client, report func(hub.Progress)) (string, error) {
	if !hub.IsRef(ref) {
		return ref, nil
	}
	r, err := hub.Parse(ref)
	if err != nil {
		return "", err
	}
	m, err := h.Fetch(ctx, r, report)
	return m.Path, err
}

// Locate is like the function [Locate] but caches the path of each reference, so that a run that
// has begun no longer needs the hub.
func (p *Pool) Locate(ctx context.Context, ref string, report func(hub.Progress)) (string, error) {
	p.mu.Lock()
	path, ok := p.paths[ref]
	p.mu.Unlock()
	if ok {
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	path, err := Locate(ctx, ref, p.hub, report)
	if err != nil || path == ref {
		return path, err
	}
	p.mu.Lock()
	p.paths[ref] = path
	p.mu.Unlock()
	return path, nil
}

// Companions returns the files of a local model's folder that are not among its [Pool.Paths], and
// that the files written of it take their chat template, sampling settings and licence from.
func Companions(folder string, paths []string) (more []string) {
	for _, pattern := range hub.Companions() {
		names, _ := fs.Glob(hidden.FS(os.DirFS(folder)), pattern) // the patterns are well-formed
		for _, name := range names {
			path := filepath.Join(folder, filepath.FromSlash(name))
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && !slices.Contains(paths, path) {
				more = append(more, path)
			}
		}
	}
	return more
}

// Paths returns the files of a model that only this machine has by that name: none for one on the
// Hugging Face hub and for the builtin one.
func (p *Pool) Paths(_ context.Context, ref string) ([]string, error) {
	if hub.IsRef(ref) {
		return nil, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if ck := p.checkpoints[ref]; ck != nil {
		return ck.Paths(), nil
	}
	ck, err := model.OpenAny(ref)
	if err != nil {
		return nil, err
	}
	defer func() { _ = ck.Close() }() // opened for reading only
	return ck.Paths(), nil
}
