package payload

import (
	"fmt"

	"github.com/paretopress/paretopress/objective"
)

// CheckFilesInput is the input of activity workflows.ActivityCheckFiles, which times the GGUF files
// of a finished run and checks their answers. The results go into the run's folder and its report.
type CheckFilesInput struct {
	Folder  string `json:"folder"`
	Answers bool   `json:"answers,omitempty"` // otherwise the files are only timed
}

// CheckFilesInput returns what the run is to do with its files at its end. ok is false if that is
// nothing. first says that it ends with its first files.
func (in RunInput) CheckFilesInput(first bool) (_ CheckFilesInput, ok bool) {
	answers := in.Check && !first
	return CheckFilesInput{Folder: in.Folder, Answers: answers}, answers || in.Timed
}

// Checked is the result of workflows.ActivityCheckFiles.
type Checked struct {
	Files  []CheckedFile `json:"files,omitempty"`  // those whose answers were checked
	Speeds []FileSpeed   `json:"speeds,omitempty"` // of those that were timed
	Notes  []string      `json:"notes,omitempty"`  // lines for the user, such as why a file was not
}

// FileSpeed says how fast a file generated tokens on the machine that has the run's folder.
type FileSpeed struct {
	Name  string  `json:"name"` // in the run's folder
	Speed float64 `json:"tokens_per_s"`
	Where string  `json:"where"` // such as "on Apple M2 with 4 threads"
}

// String returns the speed as a sentence.
func (f FileSpeed) String() string {
	return fmt.Sprintf("%s: %s t/s measured %s", f.Name, objective.Times{Decode: int64(1e9 / f.Speed)}.Speed(), f.Where)
}

// CheckedFile says whether a file answers as its original does.
type CheckedFile struct {
	Name    string `json:"name"` // in the run's folder
	Passed  bool   `json:"passed"`
	Verdict string `json:"verdict"` // follows the name in a sentence
}

// String returns the verdict as a sentence.
func (f CheckedFile) String() string { return f.Name + " " + f.Verdict }
