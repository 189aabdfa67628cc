package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// copyJob copies the folder of a finished job to another one, where it has another id and takes the
// place of the files old. Files that name others of the folder by their path then name the copies.
func copyJob(from, to, id string, old []string) error {
	dir, discard, err := durable.Stage(to)
	if err != nil {
		return err
	}
	defer discard()
	staged := filepath.Join(dir, "job")
	err = durable.Folder(staged, func(tmp string) error {
		if err := os.CopyFS(tmp, hidden.WithoutJunk(os.DirFS(from))); err != nil {
			return err
		}
		// The copy keeps its file in its own folder, wherever the original has put another.
		if err := cmp.Or(jobs.WriteID(tmp, id), evalworker.SetNamed(tmp, "")); err != nil {
			return err
		}
		return filepath.WalkDir(tmp, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || hidden.Is(d.Name()) {
				return err
			}
			return renamePaths(path, from, to)
		})
	})
	if err != nil {
		return err
	}
	return durable.Merge(staged, to, append(old, durable.LedgerFile))
}

// renamePaths replaces the folder from by the folder to in the paths that a job or its result
// names.
func renamePaths(file, from, to string) error {
	isJob, isResult := filepath.Ext(file) == ".yaml", filepath.Base(file) == jobdir.Result
	if !isJob && !isResult {
		return nil
	}
	data, err := os.ReadFile(file)
	if err != nil || !isResult && !bytes.Contains(data, []byte(from)) {
		return err
	}
	if isResult {
		quoted := func(folder string) []byte {
			text, _ := json.Marshal(folder + string(filepath.Separator)) // a string can be encoded
			return bytes.TrimSuffix(text, []byte(`"`))
		}
		return durable.Write(file, bytes.ReplaceAll(data, quoted(from), quoted(to)))
	}
	var job yaml.Node
	if err := yaml.Unmarshal(data, &job); err != nil {
		return err
	}
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		if rest, ok := strings.CutPrefix(n.Value, from+string(filepath.Separator)); ok {
			n.Value = filepath.Join(to, rest)
		}
		for _, part := range n.Content {
			visit(part)
		}
	}
	visit(&job)
	if data, err = yaml.Marshal(&job); err != nil {
		return err
	}
	return durable.Write(file, data)
}
