package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
)

// pathFlags are the names of all flags, and so keys of job files, whose values are paths.
var pathFlags = []string{"data", "file", "out", "bank", "model", "teacher", "text", "held-out-text", "task", "prompts", "device", "config", "delta", "subnets", "tensor-types", "imatrix", "importance-from", "llama", "store", "plot", "png", "svg", "csv", "mmproj"}

// listFlags are the path flags that can have several paths, with commas between them.
var listFlags = []string{"text", "held-out-text"}

// home returns the user's home folder, or "" if the environment names none.
func (s *session) home() string {
	if home := cmp.Or(s.Getenv("HOME"), s.Getenv("USERPROFILE")); filepath.IsAbs(home) {
		return home
	}
	return ""
}

// expandHome replaces ~ at the beginning of the paths in flags by the home folder. A shell expands
// it in --out ~/x, but neither in --out=~/x nor in a job file.
func (s *session) expandHome(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		if value := f.Value.String(); err == nil && strings.Contains(value, "~") && slices.Contains(pathFlags, f.Name) {
			if value, err = atHome(f.Name, value, s.home()); err == nil {
				err = fault.AsUsage(f.Value.Set(value))
			}
		}
	})
	return err
}

// atHome returns the value of a setting with ~ at the beginning of its paths, if it has any,
// replaced by the home folder.
func atHome(key, value, home string) (string, error) {
	if !slices.Contains(pathFlags, key) {
		return value, nil
	}
	paths := []string{value}
	if slices.Contains(listFlags, key) {
		paths = strings.Split(value, ",")
	}
	for i, path := range paths {
		rest, ok := strings.CutPrefix(strings.TrimSpace(path), "~")
		if !ok || rest != "" && !strings.HasPrefix(filepath.ToSlash(rest), "/") {
			continue
		}
		if home == "" {
			return value, fault.BadSetting(key, "%s: HOME is not set", path)
		}
		paths[i] = home + rest
	}
	return strings.Join(paths, ","), nil
}

// locateData makes the path of the data folder absolute: jobs and banks know each other by theirs.
func (s *session) locateData() (err error) {
	if s.data != "" {
		s.data, err = filepath.Abs(s.data)
	}
	return err
}

// defaultData returns PARETOPRESS_DATA, or the folder paretopress in the user's data folder, or ""
// if the environment names neither that nor a home folder.
func (s *session) defaultData() string {
	if d := s.Getenv("PARETOPRESS_DATA"); d != "" {
		return d
	}
	if d := s.Getenv("XDG_DATA_HOME"); filepath.IsAbs(d) { // others are to be ignored, as its specification says
		return filepath.Join(d, "paretopress")
	}
	if s.home() == "" {
		return ""
	}
	return filepath.Join(s.home(), ".local", "share", "paretopress")
}

// explainData adds the way out to an error that says that the data folder cannot be written to, as
// in a container whose user has no home.
func (s *session) explainData(err error) error {
	var failed *fs.PathError
	if s.data == "" || !errors.As(err, &failed) || !errors.Is(failed, fs.ErrPermission) && !errors.Is(failed, syscall.EROFS) {
		return err
	}
	within := func(path, folder string) bool {
		rest, e := filepath.Rel(folder, path)
		return e == nil && filepath.IsLocal(rest)
	}
	// What cannot be made may be a folder above it.
	if !within(failed.Path, s.data) && (failed.Op != "mkdir" || !within(s.data, failed.Path)) {
		return err
	}
	return fmt.Errorf("%w: name a folder that can be written to with --data or PARETOPRESS_DATA", err)
}

// needData returns an error if there is no data folder. What is in it must not come into the
// current one instead.
func (s *session) needData() error {
	if s.data == "" {
		return fault.Usage("there is no data folder, since HOME is not set: name one with --data or PARETOPRESS_DATA")
	}
	return nil
}
