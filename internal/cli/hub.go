package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// modelUsage describes the forms of a model reference.
const modelUsage = "Hugging Face folder, .gguf file, hf:owner/name[@revision][/file.gguf], or builtin"

// hub returns the Hugging Face hub that the environment names.
func (s *session) hub() *hub.Client {
	c := hub.New(s.Getenv)
	c.CheckConfig = model.CheckConfig
	return c
}

// fetchModel downloads a model of the Hugging Face hub into the cache. It returns a reference that
// pins the model to a commit, and the path for [model.Open]. A reference to any other model is
// returned unchanged as both.
func (s *session) fetchModel(ctx context.Context, ref string) (pinned, path string, err error) {
	given := ref
	if ref = hub.Find(given); !hub.IsRef(ref) {
		if _, err := os.Stat(ref); ref != "" && ref != jobs.Builtin && errors.Is(err, fs.ErrNotExist) {
			return "", "", errors.New(absent(ref))
		}
		s.warnOfModel(ref, ref)
		return ref, ref, nil
	}
	r, err := hub.Parse(ref)
	if err != nil {
		return "", "", fault.AsUsage(err)
	}
	m, err := s.download(ctx, r, s.before != nil)
	var l *hub.Lacking
	if errors.As(err, &l) {
		if err := s.before(l); err != nil {
			return "", "", err
		}
		m, err = s.download(ctx, r, false)
	}
	if err != nil && hub.IsName(given) {
		err = fmt.Errorf("%s; and from the hub: %w", absent(given), err)
	}
	if err != nil {
		return "", "", err
	}
	if m.Offline != nil {
		s.say("taking %s from the cache: %s", m.Ref, oneLine(m.Offline))
	}
	s.warnOfModel(m.Ref.String(), m.Path)
	return m.Ref.String(), m.Path, nil
}

// download fetches a model of the hub and shows its progress. hold keeps weights from being
// downloaded, as [hub.Client] has it.
func (s *session) download(ctx context.Context, r hub.Ref, hold bool) (hub.Model, error) {
	const label = "download"
	p := s.newProgress()
	client := s.hub()
	client.Hold = hold
	m, err := client.Fetch(ctx, r, func(now hub.Progress) {
		if hold && r.File == "" && now.Note == "" { // a few small files
			return
		}
		note := now.File
		if now.Note != "" {
			note = now.Note
		}
		p.report(label, "bytes", now.Done, now.Total, note)
	})
	if err == nil {
		p.finish(label, m.Ref.String())
	}
	p.close()
	return m, err
}

// absent says that there is no model of a name here, what is where it was looked for, and how the
// hub would have it.
func absent(name string) string {
	text := fmt.Sprintf("there is no file or folder %s here", name)
	if folder := filepath.Dir(name); folder != "." {
		var names []string
		entries, err := os.ReadDir(folder)
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), ".") {
				names = append(names, e.Name())
			}
		}
		const most = 4
		switch {
		case err != nil:
			text += fmt.Sprintf(", nor a folder %s", folder)
		case len(names) > most:
			text += fmt.Sprintf("; %s has %s and %d more", folder, strings.Join(names[:most], ", "), len(names)-most)
		case len(names) > 0:
			text += fmt.Sprintf("; %s has %s", folder, strings.Join(names, ", "))
		}
	}
	if r, err := hub.Parse("hf:" + name); err == nil && !hub.IsName(name) && !strings.HasSuffix(strings.ToLower(r.Name), ".gguf") {
		text += fmt.Sprintf("; a model of the hub would be %s", r)
	}
	return text
}

// openAny opens a model of any architecture, after downloading it if it is on the hub. All checks
// of a command share it: it stays open until [session.closeModels].
func (s *session) openAny(ctx context.Context, ref string) (*model.Checkpoint, error) {
	_, path, err := s.fetchModel(ctx, ref)
	if err != nil {
		return nil, err
	}
	if ck := s.models[path]; ck != nil {
		return ck, nil
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return nil, err
	}
	if s.models == nil {
		s.models = map[string]*model.Checkpoint{}
	}
	s.models[path] = ck
	return ck, nil
}

// closeModels closes the models that [session.openAny] has opened.
func (s *session) closeModels() {
	for _, ck := range s.models {
		_ = ck.Close() // opened for reading only
	}
	s.models = nil
}
