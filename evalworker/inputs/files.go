package inputs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// ReadFiles reads the inputs of a job that are single files, and returns their contents by the
// names of their copies in a run's folder. If a file is gone, a run that has begun in the folder
// has that copy. folder may be empty.
func ReadFiles(job jobs.Run, folder string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, in := range job.Inputs() {
		if in.Kind != jobs.FileInput || *in.Path == "" {
			continue
		}
		data, err := readFile(in)
		if errors.Is(err, fs.ErrNotExist) && folder != "" {
			if kept, e := os.ReadFile(filepath.Join(folder, in.Copy)); e == nil {
				data, err = kept, nil
			}
		}
		if err != nil {
			return nil, err
		}
		if *in.Digest != "" && *in.Digest != fileDigest(in.Key, data) {
			return nil, jobs.ChangedSince(in.What+" "+*in.Path, "run", folder)
		}
		files[in.Copy] = data
	}
	return files, nil
}

// readFile reads one of them.
func readFile(in jobs.Input) (data []byte, err error) {
	if in.Key == "task" { // which may be the builtin one
		_, data, err = task.Read(*in.Path)
	} else if data, err = os.ReadFile(*in.Path); err != nil {
		err = fault.Job("--%s: %w", in.Key, err)
	}
	return data, err
}

// fileDigest returns the digest by which a run knows such a file, empty for none.
func fileDigest(key string, data []byte) string {
	switch {
	case data == nil:
		return ""
	case key == "task":
		return task.Digest(data)
	}
	return durable.Digest(data)
}
