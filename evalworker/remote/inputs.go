package remote

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobs"
)

// input is the value of a key of a job that names files outside its folder.
type input struct {
	Value string      `json:"value"`           // on the machine that began the journal
	Parts []inputPart `json:"parts,omitempty"` // a text may have several; none if the files stay there
}

// inputPart is a file, a folder or a pattern. Names are relative to the folder above it.
type inputPart struct {
	Name  string            `json:"name"`
	Files map[string]string `json:"files,omitempty"` // SHA-256 by name; none for the general text

	root string // that folder, on the machine that has them
}

// inputsOf returns the inputs of a job that name files of this machine.
func inputsOf(job jobs.Run) []jobs.Input {
	return slices.DeleteFunc(job.Inputs(), func(in jobs.Input) bool { return !slices.ContainsFunc(jobs.Texts(*in.Path), filepath.IsAbs) })
}

// describeInputs returns the inputs of a job with the digests of their files. Unless all is set,
// only the models have their files: a run that is prepared has what it needs of the others in its
// folder.
func (l *Link) describeInputs(ctx context.Context, job jobs.Run, all bool) (map[string]input, error) {
	inputs := map[string]input{}
	for _, of := range inputsOf(job) {
		key, in, isModel, names := of.Key, input{Value: *of.Path}, of.Kind == jobs.ModelInput, jobs.Texts(*of.Path)
		if !isModel && !all {
			names = nil
		}
		for _, name := range names {
			part, err := l.describePart(ctx, name, isModel)
			if err != nil {
				return nil, fmt.Errorf("--%s: %w", key, err)
			}
			in.Parts = append(in.Parts, part)
		}
		inputs[key] = in
	}
	return inputs, nil
}

// Contents returns a digest of the local files that a job reads, or nothing if it reads none.
func (l *Link) Contents(ctx context.Context, job jobs.Run) (string, error) {
	inputs, err := l.describeInputs(ctx, job, true)
	if err != nil || len(inputs) == 0 {
		return "", err
	}
	return durable.Digest(durable.EncodeJSON(inputs)), nil
}

func (l *Link) describePart(ctx context.Context, name string, isModel bool) (p inputPart, err error) {
	if !filepath.IsAbs(name) {
		return inputPart{Name: name}, nil
	}
	var paths []string
	p.root = filepath.Dir(name)
	if isModel {
		paths, err = l.host.Pool.Paths(ctx, name)
		paths = append(paths, evaluator.Companions(name, paths)...)
	} else if _, missing := os.Stat(name); missing == nil {
		paths, err = filesBelow(name)
	} else {
		root, _ := doublestar.SplitPattern(filepath.ToSlash(name))
		p.root = filepath.Dir(filepath.FromSlash(root))
		if paths, err = doublestar.FilepathGlob(name); err == nil {
			paths, err = filesBelow(paths...)
		}
	}
	relative := func(path string) string {
		return filepath.ToSlash(strings.TrimLeft(strings.TrimPrefix(path, p.root), string(filepath.Separator)))
	}
	p.Name, p.Files = relative(name), map[string]string{}
	for i := 0; i < len(paths) && err == nil; i++ {
		p.Files[relative(paths[i])], err = l.config.digest(paths[i])
	}
	return p, err
}

// filesBelow returns the files that some paths are or hold, without hidden ones in folders. A path
// may be missing.
func filesBelow(paths ...string) (files []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			if err == nil {
				files = append(files, path)
			}
			continue
		}
		err := fs.WalkDir(hidden.FS(os.DirFS(path)), ".", func(name string, d fs.DirEntry, err error) error {
			switch {
			case os.IsNotExist(err): // a step has just removed it
				return nil
			case err != nil:
				return err
			case d.IsDir():
				return nil
			}
			name = filepath.Join(path, filepath.FromSlash(name))
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
				files = append(files, name)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// sendInputs puts the files of inputs from [Link.describeInputs] into the store. It asks the store
// for each, since a pruning may have removed what this machine has sent before.
func (m *Config) sendInputs(ctx context.Context, inputs map[string]input) error {
	for _, in := range inputs {
		for _, p := range in.Parts {
			for name, digest := range p.Files {
				path := filepath.Join(p.root, filepath.FromSlash(name))
				now, err := m.digest(path)
				if err == nil && now != digest {
					err = fmt.Errorf("%s changed while the job was being submitted; submit it again", path)
				}
				if err == nil {
					err = m.Store.AddFile(ctx, digest, path)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// takeInput copies the files of an input from the store, unless they are in the cache, and returns
// the value that names them here.
func (m *Config) takeInput(ctx context.Context, in input) (string, error) {
	var values []string
	for _, p := range in.Parts {
		if p.Files == nil {
			values = append(values, p.Name)
			continue
		}
		dir := filepath.Join(m.Cache, cachedInputs, durable.Digest(durable.EncodeJSON(p))[:16])
		for name, digest := range p.Files {
			if err := m.fetchInto(ctx, digest, dir, name, "an input"); err != nil {
				return "", err
			}
		}
		touch(dir)
		values = append(values, filepath.Join(dir, filepath.FromSlash(p.Name)))
	}
	if values == nil {
		return in.Value, nil
	}
	return strings.Join(values, ","), nil
}

// places has this machine's paths for the names that stand for them in the jobs of a journal, such
// as ${model}: the keys of [inputsOf], folder and bank.
type places map[string]string

// portable returns a job's file with names in place of this machine's paths.
func (p places) portable(job []byte) ([]byte, error) {
	// Inputs may lie in the folder, and the folder among the banks.
	order := slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(key string) bool { return key == "folder" || key == "bank" })
	return mapValues(job, func(value string) string {
		for _, key := range order {
			if value == p[key] {
				return "${" + key + "}"
			}
		}
		for _, key := range []string{"folder", "bank"} {
			if rest, ok := strings.CutPrefix(value, p[key]); ok && p[key] != "" && (rest == "" || rest[0] == filepath.Separator) {
				return "${" + key + "}" + filepath.ToSlash(rest)
			}
		}
		return value
	})
}

// local is the reverse of [places.portable].
func (p places) local(job []byte) ([]byte, error) {
	return mapValues(job, func(value string) string {
		for key, path := range p {
			if rest, ok := strings.CutPrefix(value, "${"+key+"}"); ok {
				return path + filepath.FromSlash(rest)
			}
		}
		return value
	})
}

// mapValues replaces the strings among the values of a job's file.
func mapValues(job []byte, replace func(string) string) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(job, &doc); err != nil || len(doc.Content) == 0 {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: the job file is not valid YAML: %v", err))
	}
	settings := doc.Content[0].Content // keys and values in turn
	for i := 1; i < len(settings); i += 2 {
		if v := settings[i]; v.Tag == "!!str" && replace(v.Value) != v.Value {
			v.Value, v.Style = replace(v.Value), 0
		}
	}
	return yaml.Marshal(&doc)
}
