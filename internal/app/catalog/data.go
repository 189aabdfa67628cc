package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
)

// Catalog is the jobs of a data folder.
type Catalog struct {
	*ui.Console
	Data string // for the server's database, banks and runs; empty: the user has none
	// OnlyData keeps a job from being continued in a directory outside Data. In a service, such a
	// directory belongs to the caller that named it.
	OnlyData bool
	// StartAgain lets a job start in a new directory although it is unfinished in another one.
	StartAgain bool
	// Current is the job that the command works on, once that is known. A failure names it.
	Current Location
}

// MayReuse reports whether a request that names no directory may continue the job in folder.
func (cat *Catalog) MayReuse(folder string) bool {
	return !cat.OnlyData || filepath.Dir(folder) == cat.RunsDir()
}

// Exists reports whether there is anything at a path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Home returns the user's home folder, or "" if the environment names none.
func (cat *Catalog) Home() string {
	if home := cmp.Or(cat.Getenv("HOME"), cat.Getenv("USERPROFILE")); filepath.IsAbs(home) {
		return home
	}
	return ""
}

// LocateData makes the path of the data folder absolute: jobs and banks know each other by theirs.
func (cat *Catalog) LocateData() (err error) {
	if cat.Data != "" {
		cat.Data, err = filepath.Abs(cat.Data)
	}
	return err
}

// DefaultData returns PARETOPRESS_DATA, or the folder paretopress in the user's data folder, or ""
// if the environment names neither that nor a home folder.
func (cat *Catalog) DefaultData() string {
	if d := cat.Getenv("PARETOPRESS_DATA"); d != "" {
		return d
	}
	if d := cat.Getenv("XDG_DATA_HOME"); filepath.IsAbs(d) { // others are to be ignored, as its specification says
		return filepath.Join(d, "paretopress")
	}
	if cat.Home() == "" {
		return ""
	}
	return filepath.Join(cat.Home(), ".local", "share", "paretopress")
}

// ExplainData adds the way out to an error that says that the data folder cannot be written to, as
// in a container whose user has no home.
func (cat *Catalog) ExplainData(err error) error {
	var failed *fs.PathError
	if cat.Data == "" || !errors.As(err, &failed) || !errors.Is(failed, fs.ErrPermission) && !machine.IsErrno(failed, syscall.EROFS) {
		return err
	}
	within := func(path, folder string) bool {
		rest, e := filepath.Rel(folder, path)
		return e == nil && filepath.IsLocal(rest)
	}
	// What cannot be made may be a folder above it.
	if !within(failed.Path, cat.Data) && (failed.Op != "mkdir" || !within(cat.Data, failed.Path)) {
		return err
	}
	return fmt.Errorf("%w: %s", err, otherData)
}

// NeedData returns an error if there is no data folder. What is in it must not come into the
// current one instead.
func (cat *Catalog) NeedData() error {
	if cat.Data == "" {
		return fault.Usage("there is no data directory, since HOME is not set: name one with --data or PARETOPRESS_DATA")
	}
	return nil
}

// DataFlag returns the flag --data for suggested commands, if it was given.
func (cat *Catalog) DataFlag() string {
	if cat.Data == cat.DefaultData() {
		return ""
	}
	return " --data " + jobs.ShellWord(cat.Data)
}
