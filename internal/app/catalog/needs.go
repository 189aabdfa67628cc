package catalog

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Need is a path that a job depends on, to be resumed or to be exported. Whatever removes or
// replaces files asks [Catalog.Needs] first.
type Need struct {
	ID, Folder string // of the job
	Kind       Kind
	Model      string // the short name of the job's model
	Done       bool   // The job has finished.

	What string // what the path is to the job, such as "model"
	Path string
	// Builder is the directory of a run that can build this bank again. It is empty for other
	// paths.
	Builder string

	files []string // Removing one of these, or a directory above it, breaks the job.
	whole bool     // Everything below Path is needed too.
}

// whatBank is the [Need.What] of a bank.
const whatBank = "bank"

// IsBank reports whether the path is a bank.
func (n Need) IsBank() bool { return n.What == whatBank }

// Binding reports whether the path has to stay. Only the bank of a finished run may go, since the
// run builds again what it needs of it.
func (n Need) Binding() bool { return !n.Done || n.Builder == "" }

// String says who needs the path, as in "the unfinished training ID needs it as its bank".
func (n Need) String() string {
	state := "unfinished"
	if n.Done {
		state = "finished"
	}
	return fmt.Sprintf("the %s %s %s needs it as its %s", state, n.Kind.Name, n.ID, n.What)
}

// Needs is a list of what jobs depend on.
type Needs []Need

// Needs returns what all jobs of the data directory depend on, wherever their own directories are.
func (cat *Catalog) Needs() (Needs, error) {
	if cat.Data == "" {
		return nil, nil
	}
	ids, folders, err := cat.ListRuns()
	var all Needs
	for i, folder := range folders {
		all = append(all, needsOf(ids[i], folder)...)
	}
	return all, err
}

// Of returns the needs that removing a file or a directory would affect, under whatever name the
// jobs know it. Their lists of files are narrowed to that path, so that further questions are fast.
func (all Needs) Of(path string) (found Needs) {
	for _, n := range all {
		n.files = slices.DeleteFunc(slices.Clone(n.files), func(file string) bool {
			return durable.Covers(path, file) == ""
		})
		if len(n.files) > 0 || n.whole && durable.Covers(n.Path, path) != "" {
			found = append(found, n)
		}
	}
	return found
}

// Binding returns the needs that are binding, those of unfinished jobs first.
func (all Needs) Binding() Needs {
	binding := slices.DeleteFunc(slices.Clone(all), func(n Need) bool { return !n.Binding() })
	finished := slices.DeleteFunc(slices.Clone(binding), func(n Need) bool { return !n.Done })
	return append(slices.DeleteFunc(binding, func(n Need) bool { return n.Done }), finished...)
}

// Without returns the needs of all jobs but the one in a directory.
func (all Needs) Without(folder string) Needs {
	same := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(all), func(n Need) bool {
		if _, known := same[n.Folder]; !known {
			same[n.Folder] = sameDir(n.Folder, folder)
		}
		return same[n.Folder]
	})
}

func sameDir(a, b string) bool {
	return a == b || durable.Covers(a, b) != "" && durable.Covers(b, a) != ""
}

// needsOf returns every path that the job in a directory depends on. A new input of any kind of job
// needs a line here. A job that this version cannot read still counts with the settings that it
// can.
func needsOf(id, folder string) Needs {
	kind, _ := KindAt(folder) // A listed directory has a job.
	row, err := ReadRow(id, folder)
	l := needList{job: Need{ID: id, Folder: folder, Kind: kind, Done: err == nil && row.Done()}}
	switch kind {
	case Run:
		job, _ := jobs.ReadRun(folder)
		l.job.Model = job.ModelName()
		l.addRun(folder, job)
	case Training:
		job, _ := jobs.ReadTraining(folder)
		l.job.Model = job.ModelName()
		l.addTraining(folder, job)
	case Subnets:
		job, _ := jobs.ReadSubnets(folder)
		l.job.Model = job.ModelName()
		l.addSubnets(folder, job)
	}
	l.addFile("directory", folder)
	return l.needs
}

// needList collects the needs of one job.
type needList struct {
	job   Need // what all its needs have in common
	needs Needs
}

func (l *needList) addRun(folder string, job jobs.Run) {
	for _, in := range job.Inputs() {
		what := strings.TrimPrefix(in.What, "the ")
		switch in.Kind {
		case jobs.ModelInput:
			l.addModel(what, *in.Path)
		case jobs.TextInput:
			l.addTexts(what, *in.Path)
		case jobs.FileInput:
			l.addFile(what, *in.Path)
		}
	}
	l.addModel("original model", job.PrunedFrom)
	l.addTexts("vocabulary sample", job.VocabularyFrom)
	l.addCommands(job.FitnessCommand, job.SpeedCommand)
	banks := job.Bank
	if own := l.addBankOfRun(folder, job); own != "" {
		banks = filepath.Dir(own)
	} else if !Exists(filepath.Join(folder, jobdir.Prepared)) && InUse(folder) { // It may be about to choose any bank.
		l.add(Need{What: "directory for banks", Path: banks, whole: true})
	}
	for _, name := range job.ImportNames() {
		l.add(Need{What: whatBank, Path: filepath.Join(banks, name), whole: true})
	}
}

func (l *needList) addTraining(folder string, job jobs.Training) {
	l.addModel("model", job.Model)
	l.addModel("teacher", job.Teacher)
	l.addTexts("text", job.Text)
	job = job.WithCopies(folder)
	l.addFile("configuration", job.Config)
	for _, name := range jobs.SubnetsFiles {
		l.addFile("description of subnetworks", filepath.Join(job.Subnets, name))
	}
	if job.Bank == "" {
		return
	}
	l.add(Need{What: whatBank, Path: job.Bank, whole: true})
	b, err := bank.Open(job.Bank)
	if err != nil {
		return
	}
	defer func() { _ = b.Close() }() // It is only read.
	for _, name := range (jobs.Run{Imports: strings.Fields(b.Header().Imports)}).ImportNames() {
		l.add(Need{What: whatBank, Path: filepath.Join(filepath.Dir(job.Bank), name), whole: true})
	}
}

func (l *needList) addSubnets(folder string, job jobs.Subnets) {
	l.addModel("model", job.Model)
	l.addModel("teacher", job.Teacher)
	l.addTexts("text", job.Text)
	l.addFile("task", job.Task)
	l.addTexts("examples", job.Examples)
	l.addTexts("test examples", job.Test)
	l.addCommands(job.FitnessCommand, job.SpeedCommand)
	for _, step := range job.Plan(folder) {
		if step.Run != nil {
			l.addBankOfRun(step.Path, *step.Run)
		}
	}
}

// addBankOfRun adds the bank of the run in a directory and returns its path, if it has one yet.
func (l *needList) addBankOfRun(folder string, job jobs.Run) string {
	prepared, err := rundir.ReadPrepared(folder)
	if err != nil || prepared == nil || prepared.Bank == nil {
		return ""
	}
	dir := (&rundir.Run{Folder: folder, Job: job, Prepared: *prepared}).BankDir()
	l.add(Need{What: whatBank, Path: dir, Builder: folder, whole: true})
	return dir
}

// add adds a need unless its path is none on this machine, such as "builtin" or a model of the Hub.
func (l *needList) add(n Need) {
	if !filepath.IsAbs(n.Path) {
		return
	}
	full := l.job
	full.What, full.Path, full.Builder, full.whole = n.What, n.Path, n.Builder, n.whole
	full.files = append(n.files, n.Path)
	l.needs = append(l.needs, full)
}

func (l *needList) addFile(what, path string) { l.add(Need{What: what, Path: path}) }

// addModel adds a GGUF file or a checkpoint. The files of a checkpoint are listed one by one, since
// they may be links into a job's directory, and since other jobs may lie in its own.
func (l *needList) addModel(what, path string) {
	if filepath.IsAbs(path) {
		l.add(Need{What: what, Path: path, files: modelFiles(path, 2)})
	}
}

// modelFiles returns the files in a directory, down to a depth and outside the directories of jobs.
func modelFiles(dir string, depth int) (files []string) {
	entries, _ := hidden.ReadDir(dir) // A GGUF file has none.
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if !e.IsDir() {
			files = append(files, path)
		} else if _, err := KindAt(path); err != nil && depth > 1 {
			files = append(files, modelFiles(path, depth-1)...)
		}
	}
	return files
}

// addTexts adds the files that a list of files, directories and patterns stands for.
func (l *needList) addTexts(what, value string) {
	for _, part := range jobs.Texts(value) {
		if filepath.IsAbs(part) {
			l.add(Need{What: what, Path: part, files: corpus.Files(part)})
		}
	}
}

// addCommands adds the programs and files that command lines name.
func (l *needList) addCommands(lines ...string) {
	for _, line := range lines {
		words, _ := command.Split(line) // A job with a bad command line cannot run anyway.
		for _, word := range words {
			l.addFile("command", word)
		}
	}
}
