package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// arguments is a command line that is completed before it is parsed: with what the environment and
// a job's file say, and with ~ in paths replaced. Nothing writes to the flags afterwards.
type arguments struct {
	flags  *pflag.FlagSet
	values map[string]string // of the flags that are typed or added
	added  []string
	// blame explains an invalid value of an added flag by where it comes from.
	blame map[string]func(error) error
}

// completeArgs returns the arguments to parse. It fails if a flag that is no list has two values,
// of which the last would win silently. Other mistakes are left to the command.
func (s *session) completeArgs(root *cobra.Command, args []string) ([]string, error) {
	cmd, own, err := root.Find(args)
	if err != nil {
		return args, nil
	}
	cmd.InheritedFlags() // adds the parents' flags
	a := &arguments{flags: cmd.Flags(), values: map[string]string{}, blame: map[string]func(error) error{}}
	unparsed := a.flags.ParseAll(own, func(f *pflag.Flag, value string) error {
		before, twice := a.values[f.Name]
		if _, list := f.Value.(pflag.SliceValue); twice && !list && value != before && err == nil {
			err = fault.Usage("--%s is given as %q and as %q; it takes one value", f.Name, before, value)
		}
		a.values[f.Name] = value
		return nil
	})
	if err != nil || unparsed != nil {
		return args, err
	}
	if cmd.Annotations[staysAnnotation] != "" {
		a.addEnvironment(s.Getenv)
	}
	if err := a.addFile(s, cmd.Name()); err != nil {
		return nil, err
	}
	if err := a.expandHome(s.catalog.Home()); err != nil {
		return nil, err
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && a.blame[bad.GetFlag().Name] != nil {
			return a.blame[bad.GetFlag().Name](bad.Unwrap())
		}
		return flagError(cmd, err)
	})
	end := slices.Index(append(slices.Clone(args), "--"), "--")
	return slices.Concat(args[:end], a.added, args[end:]), nil
}

func (a *arguments) has(name string) bool {
	_, ok := a.values[name]
	return ok
}

func (a *arguments) add(name, value string, blame func(error) error) {
	a.values[name], a.blame[name], a.added = value, blame, append(a.added, "--"+name+"="+value)
}

// addEnvironment adds the flags that are not typed and whose variables are set.
func (a *arguments) addEnvironment(getenv func(string) string) {
	a.flags.VisitAll(func(f *pflag.Flag) {
		name := "PARETOPRESS_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		// Kubernetes sets PARETOPRESS_PORT to such an address if a service has the program's name.
		if value := getenv(name); !a.has(f.Name) && value != "" && value != f.DefValue && !strings.HasPrefix(value, "tcp://") {
			a.add(f.Name, value, func(why error) error { return fault.Usage("%s: invalid argument %q: %w", name, value, why) })
		}
	})
}

// addFile adds the keys of a job's file that the job has no field for, such as out, unless they are
// typed.
func (a *arguments) addFile(s *session, command string) error {
	ofJob, ok := map[string]func(string) bool{"run": resolve.HasKey[jobs.Run], "finetune": resolve.HasKey[jobs.Training], "nas": resolve.HasKey[jobs.Subnets]}[command]
	if !ok {
		return nil
	}
	path, err := resolve.AtHome("file", a.values["file"], s.catalog.Home())
	if err != nil {
		return err
	}
	file, err := s.jobFile(path)
	sized := slices.ContainsFunc([]string{"size", "bpw", "target", "write"}, a.has)
	for _, set := range file.Settings {
		f, size := a.flags.Lookup(set.Key), set.Key == "size" || set.Key == "bpw" // of run: a target by another name
		if ofJob(set.Key) || f == nil || a.has(set.Key) || size && sized {
			continue
		}
		if at := slices.IndexFunc(file.Settings, func(o resolve.Setting) bool { return o.Key == "target" || o.Key == "write" }); size && at >= 0 {
			return fault.Usage("%s:%d: %s and %s both set the target size; give only one of them", file.Name, set.Line, set.Key, file.Settings[at].Key)
		}
		a.add(set.Key, set.Text(f.Value.Type()), func(why error) error { return file.Invalid(set, f.Value.Type(), why) })
	}
	return err
}

// expandHome gives paths that begin with ~ again, with the home folder. A shell expands it in
// --out ~/x, but neither in --out=~/x nor in a job's file.
func (a *arguments) expandHome(home string) error {
	for _, name := range resolve.PathKeys {
		value, typed := a.values[name]
		f := a.flags.Lookup(name)
		if f != nil && f.Value.Type() == "stringArray" {
			continue // Another value would lengthen the list, so the command expands these paths.
		}
		if f != nil && !typed {
			value = f.DefValue // which may be from the environment
		}
		if path, err := resolve.AtHome(name, value, home); err != nil {
			return err
		} else if path != value {
			a.add(name, path, nil)
		}
	}
	return nil
}
