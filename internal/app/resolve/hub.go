package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// Hub returns the Hugging Face hub that the environment names.
func (rs *Resolver) Hub() *hub.Client {
	c := hub.New(rs.Getenv)
	c.CheckConfig = model.CheckConfig
	return c
}

// FetchModel downloads a model of the Hugging Face hub into the cache. It returns a reference that
// pins the model to a commit, and the path for [model.Open]. A reference to any other model is
// returned unchanged as both.
func (rs *Resolver) FetchModel(ctx context.Context, ref string) (pinned, path string, err error) {
	given := ref
	if ref = hub.Find(given); !hub.IsRef(ref) {
		if _, err := os.Stat(ref); ref != "" && ref != jobs.Builtin && errors.Is(err, fs.ErrNotExist) {
			return "", "", fault.Mark(ErrAbsent, errors.New(Absent(ref)))
		}
		rs.warnOfModel(ref, ref)
		return ref, ref, nil
	}
	r, err := hub.Parse(ref)
	if err != nil {
		return "", "", fault.AsUsage(err)
	}
	m, err := rs.Download(ctx, r, rs.before != nil)
	if l, ok := errors.AsType[*hub.Lacking](err); ok {
		if err := rs.before(l); err != nil {
			return "", "", err
		}
		m, err = rs.Download(ctx, r, false)
	}
	if err != nil && hub.IsName(given) {
		err = fmt.Errorf("%s; looking for it on the Hugging Face Hub also failed: %w", Absent(given), err)
	}
	if err != nil {
		return "", "", err
	}
	if m.Offline != nil {
		rs.Say("using %s from the cache: %s", m.Ref, ui.OneLine(m.Offline))
	}
	rs.warnOfModel(m.Ref.String(), m.Path)
	return m.Ref.String(), m.Path, nil
}

// Download fetches a model of the hub and shows its progress. hold keeps weights from being
// downloaded, as [hub.Client] has it.
func (rs *Resolver) Download(ctx context.Context, r hub.Ref, hold bool) (hub.Model, error) {
	const label = "download"
	p := rs.NewProgress()
	client := rs.Hub()
	client.Hold = hold
	m, err := client.Fetch(ctx, r, func(now hub.Progress) {
		if hold && r.File == "" && now.Note == "" { // a few small files
			return
		}
		p.Report(label, "bytes", now.Done, now.Total, cmp.Or(now.Note, now.File))
	})
	if err == nil {
		p.Finish(label, m.Ref.String())
	}
	p.Close()
	return m, err
}

// Absent says that there is no model of a name here, what is where it was looked for, and how the
// hub would have it.
func Absent(name string) string {
	text := fmt.Sprintf("there is no file or directory %s here", name)
	if folder := filepath.Dir(name); folder != "." {
		var names []string
		entries, err := hidden.ReadDir(folder)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		const most = 4
		switch {
		case err != nil:
			text += fmt.Sprintf(", nor a directory %s", folder)
		case len(names) > most:
			text += fmt.Sprintf("; %s has %s and %d more", folder, strings.Join(names[:most], ", "), len(names)-most)
		case len(names) > 0:
			text += fmt.Sprintf("; %s has %s", folder, strings.Join(names, ", "))
		}
	}
	if r, err := hub.Parse("hf:" + name); err == nil && !hub.IsName(name) && !strings.HasSuffix(strings.ToLower(r.Name), ".gguf") {
		text += fmt.Sprintf("; for a model on the Hugging Face Hub, write %s", r)
	}
	return text
}

// OpenAny opens a model of any architecture, after downloading it if it is on the hub. All checks
// of a command share it: it stays open until [Resolver.CloseModels].
func (rs *Resolver) OpenAny(ctx context.Context, ref string) (*model.Checkpoint, error) {
	_, path, err := rs.FetchModel(ctx, ref)
	if err != nil {
		return nil, err
	}
	return rs.models.Open(path)
}

// CloseModels closes the models that [Resolver.OpenAny] has opened.
func (rs *Resolver) CloseModels() { rs.models.Close() }

// warnOfModel prints, once in a command, what is left out of the model at a location. The user
// knows the model as name.
func (rs *Resolver) warnOfModel(name, location string) {
	path, _ := filepath.Abs(location) // without a working directory there is no model to find
	info, err := os.Stat(location)
	if err != nil || rs.warned[path] {
		return
	}
	ck, err := model.OpenAny(location)
	if err != nil {
		return // the command reports it when it opens the model
	}
	defer func() { _ = ck.Close() }() // opened for reading only
	rs.warned[path] = true
	lines := ck.Omissions()
	if info.IsDir() {
		lines = ck.Warnings()
	}
	for _, line := range lines {
		rs.Say("warning %s: %s", name, line)
	}
}
