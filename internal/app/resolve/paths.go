package resolve

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// pathSetting is the path that a setting gives.
type pathSetting struct {
	Key    string
	Path   *string
	Exists bool // it must exist
}

// AbsoluteJob makes the paths of a run absolute. read says that its texts and its questions are yet
// to be read, and so must exist.
func AbsoluteJob(job *jobs.Run, read bool) error {
	if job.BringsCommand() {
		line, err := AbsoluteCommand(job.FitnessCommand)
		if err != nil {
			return fault.BadSetting("fitness-command", "%w", err)
		}
		job.FitnessCommand = line
	}
	var paths []pathSetting
	for _, in := range job.Inputs() {
		paths = append(paths, pathSetting{in.Key, in.Path, read || in.Kind == jobs.ModelInput})
	}
	paths = append(paths, pathSetting{"vocabulary-from", &job.VocabularyFrom, read})
	return absolutePaths(append(paths, pathSetting{"bank", &job.Bank, false})...)
}

// AbsoluteCommand returns a command line whose words that name files are absolute, so that it means
// the same in any folder. It fails if the program or its script cannot be found.
func AbsoluteCommand(line string) (string, error) {
	words, err := command.Split(line)
	if err != nil {
		return "", err
	}
	if err := command.Find(words); err != nil {
		return "", err
	}
	for i, word := range words {
		if info, err := os.Stat(word); err != nil || info.IsDir() || i == 0 && filepath.Base(word) == word {
			continue
		}
		if words[i], err = filepath.Abs(word); err != nil {
			return "", err
		}
	}
	return command.Join(words), nil
}

// absolutePaths makes paths absolute, except references to models that are no paths, which are for
// fetchModels.
func absolutePaths(paths ...pathSetting) (err error) {
	for _, p := range paths {
		isModel := slices.Contains(jobs.InputKeys(jobs.ModelInput), p.Key)
		if *p.Path == "" || p.Key == "examples" && *p.Path == jobs.Builtin {
			continue
		}
		if isModel && (*p.Path == jobs.Builtin || hub.IsRef(hub.Find(*p.Path))) {
			continue
		}
		if _, err := os.Stat(*p.Path); isModel && errors.Is(err, fs.ErrNotExist) {
			return fault.Mark(ErrAbsent, fault.BadSetting(p.Key, "%s", Absent(*p.Path)))
		}
		parts := []string{*p.Path}
		if slices.Contains(listKeys, p.Key) {
			parts = jobs.Texts(*p.Path)
		}
		for i, part := range parts {
			if jobs.IsGeneralText(part) || p.Key == "task" && questions.IsBuiltin(part) {
				continue
			}
			if parts[i], err = filepath.Abs(part); err != nil {
				return fault.BadSetting(p.Key, "%w", err)
			}
			root := jobs.TextRoot(parts[i])
			_, err := os.Stat(root)
			if matches, _ := filepath.Glob(root); p.Exists && err != nil && len(matches) == 0 {
				return fault.BadSetting(p.Key, "%w", err)
			}
		}
		*p.Path = strings.Join(parts, ",")
	}
	return nil
}

// PathKeys are the names of all flags, and so keys of job files, whose values are paths.
var PathKeys = append(jobs.InputKeys(jobs.ModelInput, jobs.TextInput, jobs.FileInput),
	"data", "file", "out", "bank", "prompts", "device", "config", "delta", "subnets", "tensor-types", "importance-from", "llama", "store", "plot", "map", "png", "svg", "csv", "mmproj",
	"vocabulary-from", "examples", "test")

// listKeys are the path flags that can have several paths, with commas between them.
var listKeys = append(jobs.InputKeys(jobs.TextInput), "vocabulary-from")

// AtHome returns the value of a setting with ~ at the beginning of its paths, if it has any,
// replaced by the home folder.
func AtHome(key, value, home string) (string, error) {
	if !slices.Contains(PathKeys, key) {
		return value, nil
	}
	paths := []string{value}
	if slices.Contains(listKeys, key) {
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
