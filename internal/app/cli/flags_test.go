package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
)

// A second value of a flag that takes one is an error of every command, also where the flag is one
// of all commands. Lists grow, and the same value again changes nothing.
func TestRepeatedFlags(t *testing.T) {
	for line, want := range map[string]string{
		"run --target bpw=3 --target bpw=4 --dry-run": `--target is given as "bpw=3" and as "bpw=4"`,
		"run --time 5 --dry-run":                      "--time: 5 has no unit; add one, as in 5m or 5h",
		"run --time 2hours --dry-run":                 `--time: "2hours" is not a duration such as 90m, 2h or 1d`,
		"run --seed one --dry-run":                    `--seed: "one" is not a whole number`,
		"run --modle x":                               "paretopress run has no flag --modle; did you mean --model?",
		"run --dryrun":                                "did you mean --dry-run?",
		"run -size 90MB":                              "did you mean --size?",
		"run --zzz":                                   "has no flag --zzz; see paretopress run --help",
		"--size 90MB":                                 "did you mean paretopress run --size?",
		"run --bpw four --dry-run":                    `--bpw: "four" is not a number`,
		"run --budget much":                           `--budget: "much" is not a number of tokens`,
		"run --time 1d12 --dry-run":                   `"1d12" is not a duration`,
		"run --size q4km --dry-run":                   "llama.cpp has no preset Q4KM; want one like Q4_K_M",
		"run --size 90 --dry-run":                     "--size: 90 has no unit, want one as in 90MB or 90GB",
		"run --size 1.5,2 --dry-run":                  "--size: 1.5 has no unit",
		"run --target size=4.5 --dry-run":             "--target: 4.5 has no unit, want one as in 4.5MB or 4.5GB",
		"run --memory 8 --dry-run":                    "--memory: 8 has no unit, want one as in 8MB or 8GB",
		"run --max-memory 8 --dry-run":                "8 has no unit",
		"run --bpw 4,25 --dry-run":                    "--bpw: 4,25 has a decimal comma, want a point as in 4.25",
		"run --size 0,9MB --dry-run":                  "write fractions with a decimal point",
		"run --size 1MB --seed 1 --size=2MB":          `--size is given as "1MB" and as "2MB"`,
		"--data a run --data b":                       `--data is given as "a" and as "b"`,
		"finetune --density 1% --density 2%":          `--density is given`,
		"bank ls --data a --data b":                   `--data is given`,
		"bench search --budget 5 --budget 6":          `--budget is given`,
		"run --dry-run --json --json --space quant --bits 2 --bits 3 --target bpw=2.6 --target bpw=2.6": "",
	} {
		var stdout, stderr bytes.Buffer
		code := Run(t.Context(), Options{Args: strings.Fields(line), Stdout: &stdout, Stderr: &stderr, Getenv: func(name string) string { return map[string]string{"PARETOPRESS_DATA": "data"}[name] }})
		if want == "" {
			require.Equal(t, exitOK, code, stderr.String())
			continue
		}
		require.Equal(t, exitUsage, code, line)
		require.Contains(t, stderr.String(), want)
	}
}

// Whatever asks for a fraction takes a percentage, as a flag and in a job's file.
func TestPercentages(t *testing.T) {
	file := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t, os.WriteFile(file, []byte("heal: best # 100%\nsparsity-step: 12.5%\nheal-density: \"3%\" # of all\nname: 5%\n"), 0o666))
	flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
	jobFlags(flags, &jobs.Run{})
	require.NoError(t, flags.Parse([]string{"--target", "sparsity=50%", "--heal-density", "2%"}))
	r, err := requestOf[jobs.Run](new(session), flags, startFlags{file: file})
	require.NoError(t, err)
	job := r.Job
	job.SetDefaults()
	require.Equal(t, jobs.Run{Target: "sparsity=0.5", Heal: "best", SparsityStep: 0.125, HealDensity: 0.02, Name: "5%"},
		jobs.Run{Target: job.Target, Heal: job.Heal, SparsityStep: job.SparsityStep, HealDensity: job.HealDensity, Name: job.Name})
}
