package cli

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/search"
)

// modelArgument checks the arguments of a command that takes a model as one, instead of --model.
func modelArgument(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case bareUnit.MatchString(args[0]):
		return fault.Usage("%s is a unit without a number; write a size without a space, as in 4.5%s", args[0], args[0])
	case len(args) > 1:
		return fault.Usage("%s takes one model, got %q", cmd.CommandPath(), args)
	case cmd.Flags().Changed("model"):
		return fault.Usage("--model is given as %q and as the argument %q; it takes one value", cmd.Flags().Lookup("model").Value, args[0])
	}
	return nil
}

// bareUnit matches the unit of a size that has a space before it.
var bareUnit = regexp.MustCompile(`(?i)^[kmg]i?b$`)

// unknownFlag returns the error for a flag that a command does not have, with those that are most
// like it.
func unknownFlag(cmd *cobra.Command, name string) error {
	if run, _, err := cmd.Find([]string{"run"}); err == nil && run != cmd && run.Flags().Lookup(name) != nil {
		return fault.Usage("%s has no flag --%s; did you mean %s --%s?", cmd.CommandPath(), name, run.CommandPath(), name)
	}
	if cmd.Flags().Lookup(name) != nil { // -size 90MB
		return fault.Usage("-%s needs two dashes; did you mean --%s?", name, name)
	}
	names := &cobra.Command{} // which compares words
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names.AddCommand(&cobra.Command{Use: f.Name, Run: func(*cobra.Command, []string) {}})
		}
	})
	for names.SuggestionsMinimumDistance = 1; names.SuggestionsMinimumDistance <= 2; names.SuggestionsMinimumDistance++ {
		if like := names.SuggestionsFor(name); len(like) > 0 {
			return fault.Usage("%s has no flag --%s; did you mean --%s?", cmd.CommandPath(), name, strings.Join(like, " or --"))
		}
	}
	return fault.Usage("%s has no flag --%s; see %s --help", cmd.CommandPath(), name, cmd.CommandPath())
}

// flagError returns the error of a command line that cannot be parsed.
func flagError(cmd *cobra.Command, err error) error {
	if missing, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return unknownFlag(cmd, cmp.Or(missing.GetSpecifiedShortnames(), missing.GetSpecifiedName()))
	}
	bad, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return fault.AsUsage(err)
	}
	key, value := bad.GetFlag().Name, bad.GetValue()
	number, ok := errors.AsType[*strconv.NumError](err)
	_, notWithPoint := strconv.ParseFloat(strings.Replace(value, ",", ".", 1), 64)
	switch {
	case !ok:
		return fault.BadSetting(key, "%w", bad.Unwrap())
	case number.Func == "ParseBool":
		return fault.BadSetting(key, "%q is neither true nor false", value)
	case number.Func != "ParseFloat":
		return fault.BadSetting(key, "%q is not a whole number", number.Num)
	case strings.Contains(value, ",") && notWithPoint == nil:
		return fault.BadSetting(key, "%s has a decimal comma, want a point as in %s", value, strings.Replace(value, ",", ".", 1))
	}
	return fault.BadSetting(key, "%q is not a number", value)
}

// fraction is the value of a flag that takes percentages as well.
type fraction struct{ pflag.Value }

func (v fraction) Set(text string) error {
	share, err := search.ParseFraction(text)
	if err != nil {
		return err
	}
	return v.Value.Set(strconv.FormatFloat(share, 'g', -1, 64))
}

// fractions lets flags take percentages as well.
func fractions(f *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flag := f.Lookup(name)
		flag.Value = fraction{flag.Value}
	}
}

// anyChanged reports whether any of the named flags was given.
func anyChanged(flags *pflag.FlagSet, names ...string) bool {
	return slices.ContainsFunc(names, flags.Changed)
}
