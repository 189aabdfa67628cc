package cli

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
	"syscall"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// jobKind holds the differences between runs, trainings and searches for subnetworks as jobs.
type jobKind struct {
	name    string // for messages
	command string // that starts such a job
	file    string // that holds the job in its folder
	names   jobdir.Kind
}

var (
	runKind      = jobKind{name: "run", command: "run", file: jobdir.RunJob, names: jobdir.Run}
	trainingKind = jobKind{name: "training", command: "finetune", file: jobdir.TrainingJob, names: jobdir.Training}
	subnetsKind  = jobKind{name: "search", command: "nas", file: jobdir.SubnetsJob, names: jobdir.Subnets}
)

// kindAt returns the kind of the job in folder. If it has none the error is fs.ErrNotExist.
func kindAt(folder string) (k jobKind, err error) {
	for _, k = range []jobKind{trainingKind, subnetsKind, runKind} {
		if _, err = os.Stat(filepath.Join(folder, k.file)); err == nil {
			break
		}
	}
	return k, err
}

// where is what a user says of the folder of a job.
type where struct {
	out    string // the folder, or the id of a job to resume; empty: in the data folder
	resume bool
	dry    bool // nothing is to be written

	aliases map[string]string // by the key of a setting, the one by which the user gave it
}

// alias returns a setting as the user gave it: a target without its kind.
func (at where) alias(key, value string) (string, string) {
	if at.aliases[key] == "" {
		return key, value
	}
	return at.aliases[key], strings.TrimPrefix(strings.TrimPrefix(value, "size="), "bpw=")
}

// jobLocation is the id and the folder of a job that is about to be started or resumed.
type jobLocation struct {
	id, folder string
	exists     bool // the folder holds this job already
}

// unsafeName matches characters that are not allowed in a job's id.
var unsafeName = regexp.MustCompile(`[^A-Za-z0-9._=-]+`)

// errNothingToResume means that a job to be resumed has not begun.
var errNothingToResume = errors.New("this job has not begun")

// jobID returns the id of a job.
func jobID(name string, key []byte) string {
	sum := sha256.Sum256(key)
	return unsafeName.ReplaceAllString(name, "-") + "-" + hex.EncodeToString(sum[:4])
}

// known returns the id of a job and, if it was done before, its folder. The name of a job, often
// its model's name, may have no letter that an id can begin with, and commands would take the rest
// for a flag. Jobs of earlier versions keep such ids.
//
// A run whose model has moved keeps its id. Another one, with the model that is at the former place
// now, gets the next id.
func (s *session) known(name string, key []byte) (id, folder string, err error) {
	for next := key; ; next = append(slices.Clone(next), '+') {
		id = jobID(name, next)
		if folder, err = s.registered(id); err == nil && folder == "" && strings.HasPrefix(id, "-") {
			id = "job-" + strings.TrimLeft(id, "-")
			folder, err = s.registered(id)
		}
		if err != nil || folder == "" {
			return id, folder, err
		}
		if has, err := runKey(folder); err != nil || string(has) == string(key) { // err: it is no run
			return id, folder, nil
		}
	}
}

// locate derives the id and the folder of a job from its name and its key, which is equal for equal
// work, and checks what the folder holds. keyIn returns the key of the job in a folder; if there is
// none its error is fs.ErrNotExist. models are those that the job reads.
//
// A job that was done in another folder than --out is copied there, except for a dry run.
func (s *session) locate(k jobKind, name string, key []byte, at where, keyIn func(folder string) ([]byte, error), models ...string) (p jobLocation, err error) {
	id, earlier, err := s.known(name, key)
	if err != nil {
		return p, err
	}
	p.id = id
	if earlier != "" {
		if old, err := keyIn(earlier); err != nil || string(old) != string(key) {
			earlier = ""
		}
	}
	if at.out == "" {
		if err := s.needData(); err != nil {
			return p, err
		}
		p.folder, p.exists = filepath.Join(s.runsDir(), p.id), earlier != ""
		if p.exists {
			p.folder = earlier
		} else if at.resume {
			return p, fault.BadSetting("resume", "%w in %s; paretopress jobs lists those that can be resumed", errNothingToResume, s.runsDir())
		}
		p.folder, err = filepath.Abs(p.folder)
		return p, err
	}
	if p.folder, err = filepath.Abs(at.out); err != nil {
		return p, err
	}
	begun, err := k.begun(p.folder)
	if err != nil {
		return p, err
	}
	if begun {
		old, err := keyIn(p.folder)
		if err != nil {
			return p, err
		}
		if string(old) != string(key) {
			return p, fault.BadSetting("out", "%s holds a %s of another job%s; take another folder, or continue that one with %s --resume --out %s", p.folder, k.name, at.unlike(old, key), k.command, jobs.ShellWord(p.folder))
		}
		p.exists = true
		p.id, err = jobs.ReadID(p.folder) // a copy has its own
		return p, err
	}
	if err := k.checkOut(p.folder, models); err != nil {
		return p, err
	}
	if earlier == "" || at.dry {
		return p, nil
	}
	row, err := readJobRow(p.id, earlier)
	if err != nil {
		return p, err
	}
	if row.State != stateDone {
		return p, fault.Usage("this job was started in %s; continue it with: paretopress %s --resume --out %s", earlier, k.command, jobs.ShellWord(earlier))
	}
	s.say("copying what was done in %s to %s", earlier, p.folder)
	p.exists = true
	sum := sha256.Sum256([]byte(p.folder))
	p.id += "-" + hex.EncodeToString(sum[:2]) // it may go on, and then differs
	if err := copyJob(earlier, p.folder, p.id, k.named()); err != nil {
		return p, err
	}
	return p, s.registerRun(p.id, p.folder)
}

// unlike names the settings in which the keys of two jobs differ, which are YAML, in brackets.
func (at where) unlike(a, b []byte) string {
	var was, now map[string]any
	if yaml.Unmarshal(a, &was) != nil || yaml.Unmarshal(b, &now) != nil {
		return ""
	}
	var names []string
	for name, v := range now {
		if !reflect.DeepEqual(v, was[name]) {
			names = append(names, "--"+cmp.Or(at.aliases[name], name))
		}
		delete(was, name)
	}
	for name := range was {
		names = append(names, "--"+cmp.Or(at.aliases[name], name))
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "-digest") })
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " (" + strings.Join(slices.Compact(names), ", ") + ")"
}

// named returns the names of the files that mark a folder as a job's.
func (k jobKind) named() []string { return []string{jobdir.ID, k.file} }

// begun reports whether a folder holds a job of this kind that has begun. A command that fails at
// once leaves a folder with the job alone.
func (k jobKind) begun(folder string) (bool, error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if errors.Is(err, syscall.ENOTDIR) {
		return false, fault.BadSetting("out", "%s is a file; give a folder", folder)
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
func (k jobKind) checkOut(folder string, models []string) error {
	if other, err := kindAt(folder); err == nil && other != k {
		return fault.BadSetting("out", "%s holds a %s; take another folder", folder, other.name)
	}
	if model := durable.Covers(folder, models...); model != "" {
		return fault.BadSetting("out", "%s holds the model %s; take another folder", folder, model)
	}
	var old []string
	_, err := jobs.ReadID(folder)
	if _, e := os.Stat(filepath.Join(folder, k.file)); err == nil && e == nil { // otherwise one of them is the user's own
		old = k.named()
	}
	if err := durable.Free(folder, old, k.names.Names(jobdir.Replaced)...); err != nil {
		return fault.BadSetting("out", "%w; take another folder", err)
	}
	return nil
}
