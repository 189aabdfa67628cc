package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Kind holds the differences between runs, trainings and searches for subnetworks as jobs.
type Kind struct {
	Name    string // for messages
	Command string // that starts such a job
	file    string // that holds the job in its folder
	names   jobdir.Kind
}

var (
	Run      = Kind{Name: "run", Command: "run", file: jobdir.RunJob, names: jobdir.Run}
	Training = Kind{Name: "training", Command: "finetune", file: jobdir.TrainingJob, names: jobdir.Training}
	Subnets  = Kind{Name: "search", Command: "nas", file: jobdir.SubnetsJob, names: jobdir.Subnets}
)

// ResumeCommand returns the command that continues the job of this kind in a directory.
func (k Kind) ResumeCommand(folder string) string {
	return "paretopress " + k.Command + " --resume --out " + jobs.ShellWord(folder)
}

// KindAt returns the kind of the job in folder. If it has none the error is fs.ErrNotExist.
func KindAt(folder string) (k Kind, err error) {
	for _, k = range []Kind{Training, Subnets, Run} {
		if _, err = os.Stat(filepath.Join(folder, k.file)); err == nil {
			break
		}
	}
	return k, err
}

// Where is what a user says of the folder of a job.
type Where struct {
	Out    string // the folder, or the id of a job to resume; empty: in the data folder
	Resume bool
	Dry    bool // nothing is to be written

	Aliases map[string]string // by the key of a setting, the one by which the user gave it
}

// Alias returns a setting as the user gave it: a target without its kind.
func (at Where) Alias(key, value string) (string, string) {
	if at.Aliases[key] == "" {
		return key, value
	}
	return at.Aliases[key], strings.TrimPrefix(strings.TrimPrefix(value, "size="), "bpw=")
}

// Location is the id and the folder of a job that is about to be started or resumed.
type Location struct {
	ID, Folder string
	Exists     bool // the folder holds this job already
}

// unsafeName matches characters that are not allowed in a job's id.
var unsafeName = regexp.MustCompile(`[^A-Za-z0-9._=-]+`)

// ErrNothingToResume means that a job to be resumed has not begun.
var ErrNothingToResume = errors.New("no job with these settings was started")

// idOf returns the id of a job.
func idOf(name string, key []byte) string {
	sum := sha256.Sum256(key)
	return unsafeName.ReplaceAllString(name, "-") + "-" + hex.EncodeToString(sum[:4])
}

// Known returns the id of a job and, if it was done before, its folder. The name of a job, often
// its model's name, may have no letter that an id can begin with, and commands would take the rest
// for a flag. Jobs of earlier versions keep such ids.
//
// A run whose model has moved keeps its id. Another one, with the model that is at the former place
// now, gets the next id.
func (cat *Catalog) Known(name string, key []byte) (id, folder string, err error) {
	for next := key; ; next = append(slices.Clone(next), '+') {
		id = idOf(name, next)
		if folder, err = cat.registered(id); err == nil && folder == "" && strings.HasPrefix(id, "-") {
			id = "job-" + strings.TrimLeft(id, "-")
			folder, err = cat.registered(id)
		}
		if err != nil || folder == "" {
			return id, folder, err
		}
		if !cat.MayReuse(folder) {
			continue
		}
		if has, err := RunKey(folder); err != nil || string(has) == string(key) { // err: it is no run
			return id, folder, nil
		}
	}
}

// Locate derives the id and the folder of a job from its name and its key, which is equal for equal
// work, and checks what the folder holds. keyIn returns the key of the job in a folder; if there is
// none its error is fs.ErrNotExist. models are those that the job reads.
//
// A job that was done in another folder than --out is copied there, except for a dry run.
func (cat *Catalog) Locate(k Kind, name string, key []byte, at Where, keyIn func(folder string) ([]byte, error), models ...string) (p Location, err error) {
	id, earlier, err := cat.Known(name, key)
	if err != nil {
		return p, err
	}
	p.ID = id
	if earlier != "" {
		if old, err := keyIn(earlier); err != nil || string(old) != string(key) {
			earlier = ""
		}
	}
	if at.Out == "" {
		if err := cat.NeedData(); err != nil {
			return p, err
		}
		p.Folder, p.Exists = filepath.Join(cat.RunsDir(), p.ID), earlier != ""
		if p.Exists {
			p.Folder = earlier
		} else if at.Resume {
			return p, fault.BadSetting("resume", "%w in %s; paretopress jobs lists those that can be resumed, and paretopress jobs resume ID continues one", ErrNothingToResume, cat.RunsDir())
		}
		p.Folder, err = filepath.Abs(p.Folder)
		return p, err
	}
	if p.Folder, err = filepath.Abs(at.Out); err != nil {
		return p, err
	}
	begun, err := k.Begun(p.Folder)
	if err != nil {
		return p, err
	}
	if begun {
		old, err := keyIn(p.Folder)
		if err != nil {
			return p, err
		}
		if string(old) != string(key) {
			return p, Taken(fault.BadSetting("out", "%s holds a %s of another job%s; choose another directory, "+
				"or continue that one with %s --resume --out %s", p.Folder, k.Name, at.unlike(old, key), k.Command, jobs.ShellWord(p.Folder)))
		}
		p.Exists = true
		p.ID, err = jobs.ReadID(p.Folder) // a copy has its own
		return p, err
	}
	if err := k.checkOut(p.Folder, models); err != nil {
		return p, Taken(err)
	}
	if earlier == "" || earlier == p.Folder || at.Dry {
		return p, nil
	}
	row, err := ReadRow(p.ID, earlier)
	if err != nil {
		return p, err
	}
	sum := sha256.Sum256([]byte(p.Folder))
	ownID := p.ID + "-" + hex.EncodeToString(sum[:2]) // The two runs may come to differ.
	if !row.Done() && cat.StartAgain {
		p.ID = ownID
		return p, nil
	}
	if !row.Done() {
		cat.Current = Location{ID: p.ID, Folder: earlier, Exists: true}
		return p, fault.Usage("this job was started in %s; continue it with: %s", earlier, k.ResumeCommand(earlier))
	}
	cat.Say("copying the existing results from %s to %s", earlier, p.Folder)
	p.Exists = true
	p.ID = ownID
	if err := copyJob(earlier, p.Folder, p.ID, k.named()); err != nil {
		return p, err
	}
	return p, cat.RegisterRun(p.ID, p.Folder)
}

// unlike names the settings in which the keys of two jobs differ, which are YAML, in brackets.
func (at Where) unlike(a, b []byte) string {
	var was, now map[string]any
	if yaml.Unmarshal(a, &was) != nil || yaml.Unmarshal(b, &now) != nil {
		return ""
	}
	var names []string
	for name, v := range now {
		if !reflect.DeepEqual(v, was[name]) {
			names = append(names, "--"+cmp.Or(at.Aliases[name], name))
		}
		delete(was, name)
	}
	for name := range was {
		names = append(names, "--"+cmp.Or(at.Aliases[name], name))
	}
	if slices.Equal(names, []string{"--examples-digest"}) {
		return " (the examples have changed)"
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "-digest") })
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " (" + strings.Join(slices.Compact(names), ", ") + ")"
}

// named returns the names of the files that mark a folder as a job's.
func (k Kind) named() []string { return []string{jobdir.ID, k.file} }

// Begun reports whether a folder holds a job of this kind that has begun. A command that fails at
// once leaves a folder with the job alone.
func (k Kind) Begun(folder string) (bool, error) {
	entries, err := hidden.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if errors.Is(err, hidden.ErrNotDir) {
		return false, fault.BadSetting("out", "%s is a file; give a directory", folder)
	}
	names := map[string]bool{}
	for _, e := range entries {
		names[e.Name()] = true
	}
	isJob := names[jobdir.ID] && names[k.file]
	for _, name := range k.names.Names(jobdir.Early) {
		delete(names, name)
	}
	return isJob && len(names) > 0, err
}

// checkOut returns an error if a new job in folder would write over files of the user's, or among
// the files of a model that it reads.
func (k Kind) checkOut(folder string, models []string) error {
	if other, err := KindAt(folder); err == nil && other != k {
		return fault.BadSetting("out", "%s holds a %s; choose another directory", folder, other.Name)
	}
	if model := durable.Covers(folder, models...); model != "" {
		return fault.BadSetting("out", "%s holds the model %s; choose another directory", folder, model)
	}
	var old []string
	if _, err := jobs.ReadID(folder); err == nil && Exists(filepath.Join(folder, k.file)) { // otherwise one of them is the user's own
		old = k.named()
	}
	if err := durable.Free(folder, old, k.names.Names(jobdir.Replaced)...); err != nil {
		return fault.BadSetting("out", "%w; choose another directory", err)
	}
	return nil
}

// ErrTaken marks the error for an output path that holds another job or a file of the user's.
var ErrTaken = errors.New("the output path is taken")

// Taken makes err match [ErrTaken].
func Taken(err error) error { return fault.Mark(ErrTaken, err) }
