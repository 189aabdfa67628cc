package jobs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// SubnetsFiles are what a training reads in the run directory that [Training.Subnets] names.
var SubnetsFiles = []string{jobdir.Prepared, jobdir.Space, jobdir.Costs}

// smallInput is the size in bytes up to which a training keeps its own copy of an input.
const smallInput = 16 << 20

// textCopy returns the path of the copy of the text. The extension decides how a text is read.
func (j Training) textCopy(folder string) string {
	return filepath.Join(folder, jobdir.TrainingInputs, "text"+filepath.Ext(j.Text))
}

// CopyInputs gives a training that has not begun its own copies of its configuration, of its text
// if that is one small file, and of the files that describe its subnetworks.
func (j Training) CopyInputs(folder string) error {
	if exists(filepath.Join(folder, jobdir.Prepared)) {
		return nil
	}
	err := errors.Join(copySmall(j.Config, filepath.Join(folder, jobdir.TrainingConfig)),
		copySmall(j.Text, j.textCopy(folder)))
	if j.Subnets == "" {
		return err
	}
	for _, name := range SubnetsFiles {
		err = errors.Join(err, copySmall(filepath.Join(j.Subnets, name),
			filepath.Join(folder, jobdir.TrainingInputs, name)))
	}
	return err
}

// copySmall copies a small file. If the original is gone, an earlier copy stays.
func copySmall(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return nil // The training reports a missing input when it opens it.
	}
	if !info.Mode().IsRegular() || info.Size() > smallInput {
		if err := durable.Remove(to); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return durable.Write(to, data)
}

// WithCopies returns the job with the copies in its directory in place of the inputs that it names.
// Trainings of earlier versions have no copies.
func (j Training) WithCopies(folder string) Training {
	if config := filepath.Join(folder, jobdir.TrainingConfig); j.Config != "" && exists(config) {
		j.Config = config
	}
	if text := j.textCopy(folder); j.Text != "" && exists(text) {
		j.Text = text
	}
	subnets := filepath.Join(folder, jobdir.TrainingInputs)
	for _, name := range SubnetsFiles {
		if j.Subnets == "" || !exists(filepath.Join(subnets, name)) {
			return j
		}
	}
	j.Subnets = subnets
	return j
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
