package jobs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
)

// Decode reads the content of a job's file, without setting defaults. Unknown keys are errors,
// since a misspelt one would otherwise be ignored silently. Numbers may be percentages, 2% for
// 0.02, and numbers of tokens have units, as [ParseTokens] reads them. An empty file gives the zero
// job.
func Decode[T Run | Training | Subnets](data []byte) (job T, err error) {
	d := yaml.NewDecoder(bytes.NewReader(plainNumbers(data, reflect.TypeFor[T]())))
	d.KnownFields(true)
	if err = d.Decode(&job); errors.Is(err, io.EOF) {
		err = nil
	}
	if bad, ok := errors.AsType[*yaml.TypeError](err); ok {
		err = errors.New(plainErrors(bad.Errors))
	}
	return job, err
}

// goTypes matches what YAML's errors say of Go's types.
var goTypes = regexp.MustCompile(` not found in type \S+| into \S+$`)

// plainErrors joins the first errors of a file, in words for those who wrote it.
func plainErrors(all []string) string {
	const most = 3
	text := ""
	for i, e := range all[:min(len(all), most)] {
		e = strings.NewReplacer("field ", "there is no setting ", "cannot unmarshal !!", "the setting needs a different type of value than the ").Replace(goTypes.ReplaceAllString(e, ""))
		text += strings.Repeat("; ", min(i, 1)) + e
	}
	if len(all) > most {
		text += fmt.Sprintf("; and %d more", len(all)-most)
	}
	return text
}

// plainNumbers returns the content of a job's file with the numbers that people write in place of
// those that they mean: fractions for the percentages of fields that are floating-point numbers,
// and numbers of tokens without units.
func plainNumbers(data []byte, job reflect.Type) []byte {
	var doc yaml.Node
	if yaml.Unmarshal(data, &doc) != nil || len(doc.Content) == 0 {
		return data // errors are found when the job is decoded
	}
	number := map[string]bool{}
	for i := range job.NumField() {
		name, _, _ := strings.Cut(job.Field(i).Tag.Get("yaml"), ",")
		number[name] = job.Field(i).Type.Kind() == reflect.Float64
	}
	lines := bytes.SplitAfter(data, []byte("\n"))
	settings := doc.Content[0].Content // keys and values in turn
	for i := 1; i < len(settings); i += 2 {
		v, plain := settings[i], ""
		if share, err := search.ParseFraction(v.Value); err == nil && number[settings[i-1].Value] && strings.HasSuffix(v.Value, "%") {
			plain = strconv.FormatFloat(share, 'g', -1, 64)
		}
		if tokens, err := ParseTokens(v.Value); err == nil && tokenKeys[settings[i-1].Value] && v.Tag == "!!str" {
			plain = strconv.FormatInt(tokens, 10)
		}
		if plain == "" {
			continue
		}
		key, value := lines[v.Line-1][:v.Column-1], lines[v.Line-1][v.Column-1:]
		for _, quote := range []string{`"`, "'", ""} {
			if rest, ok := bytes.CutPrefix(value, []byte(quote+v.Value+quote)); ok {
				lines[v.Line-1] = slices.Concat(key, []byte(plain), rest)
				break
			}
		}
	}
	return bytes.Join(lines, nil)
}

// ReadRun reads the job of a run folder, sets its defaults and validates it. The text of a job that
// names none is the folder's own: see [jobdir.Text]. The target of one with
// [Run.Memory] is what that leaves to the weights, once that is known. If the folder has no
// job, the error matches [fs.ErrNotExist]. If the job is invalid, it matches [fault.ErrJob].
func ReadRun(folder string) (Run, error) {
	j, err := read[Run](folder, jobdir.RunJob, "run directory")
	if err != nil {
		return j, err
	}
	j.SetDefaults()
	if j.WritesText() {
		j.Text = filepath.Join(folder, jobdir.Text)
	}
	if err := j.Validate(); err != nil {
		return j, fileError(folder, jobdir.RunJob, err)
	}
	return j.shared(folder)
}

// ReadTraining reads the job of a training folder, like [ReadRun] for a run folder.
func ReadTraining(folder string) (Training, error) {
	j, err := read[Training](folder, jobdir.TrainingJob, "training directory")
	if err != nil {
		return j, err
	}
	j.SetDefaults()
	return j, fileError(folder, jobdir.TrainingJob, j.Validate())
}

// ReadSubnets reads the job of a folder of nas, like [ReadRun] for a run folder.
func ReadSubnets(folder string) (Subnets, error) {
	j, err := read[Subnets](folder, jobdir.SubnetsJob, "nas directory")
	if err != nil {
		return j, err
	}
	j.SetDefaults()
	return j, fileError(folder, jobdir.SubnetsJob, j.Validate())
}

// Write writes the job into its run folder.
func (j Run) Write(folder string) error { return write(folder, jobdir.RunJob, j.Named(folder)) }

// Named returns the job as its user named it, without what [ReadRun] adds.
func (j Run) Named(folder string) Run {
	if j.Text == filepath.Join(folder, jobdir.Text) {
		j.Text = ""
	}
	if j.Memory != "" {
		j.Target = ""
	}
	return j
}

// MoveModels notes in a run folder where its model and its teacher are now.
func MoveModels(folder, model, teacher string) error {
	j, err := read[Run](folder, jobdir.RunJob, "run directory")
	if err != nil {
		return err
	}
	return j.At(model, teacher).Write(folder)
}

// Write writes the job into its training folder.
func (j Training) Write(folder string) error { return write(folder, jobdir.TrainingJob, j) }

// Write writes the job into its folder.
func (j Subnets) Write(folder string) error { return write(folder, jobdir.SubnetsJob, j) }

// ReadID reads the id of the job in a folder.
func ReadID(folder string) (string, error) {
	b, err := durable.ReadFile(filepath.Join(folder, jobdir.ID))
	return strings.TrimSpace(string(b)), err
}

// WriteID writes the id of a job into its folder.
func WriteID(folder, id string) error {
	return durable.Write(filepath.Join(folder, jobdir.ID), []byte(id+"\n"))
}

// read reads a job's file. what is the kind of folder, for errors.
func read[T Run | Training | Subnets](folder, file, what string) (job T, err error) {
	data, err := durable.ReadFile(filepath.Join(folder, file))
	if errors.Is(err, fs.ErrNotExist) {
		return job, fault.Mark(fs.ErrNotExist, fault.Job("%s is not a %s: it has no %s", folder, what, file))
	}
	if err != nil {
		return job, err
	}
	job, err = Decode[T](data)
	return job, fileError(folder, file, err)
}

// fileError adds the name of a job's file to an error.
func fileError(folder, file string, err error) error {
	if err == nil {
		return nil
	}
	return fault.Job("%s: %w", filepath.Join(folder, file), err)
}

func write(folder, file string, job any) error {
	data, err := yaml.Marshal(job)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return durable.Write(filepath.Join(folder, file), data)
}

// UserFiles returns the names in a run folder that a run may give to its copies of inputs, but this
// run has not: a file with such a name is the user's. If the job cannot be read, all of them are.
func UserFiles(folder string) (names []string) {
	j, err := read[Run](folder, jobdir.RunJob, "run directory")
	if err != nil || !j.WritesText() {
		names = append(names, jobdir.Text)
	}
	for _, in := range j.Inputs() {
		if in.Copy != "" && (*in.Path == "" || durable.Covers(filepath.Join(folder, in.Copy), *in.Path) != "") {
			names = append(names, in.Copy)
		}
	}
	return names
}
