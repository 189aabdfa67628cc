package jobs

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Goal returns what the search goes by.
func (j Run) Goal() objective.Fitness { return objective.Fitness(j.Fitness) }

// Measures reports whether the fitness is measured on something other than the text: on the
// questions of the task, or by a command.
func (j Run) Measures() bool { return !j.Goal().OnText() }

// FrontObjectives returns the names of the objectives that the front trades off.
func (j Run) FrontObjectives() []string {
	if len(j.Objectives) > 0 {
		return j.Objectives
	}
	return []string{objective.Bytes.Name, cmp.Or(j.Fitness, objective.KL.Name)}
}

// OwnNumbers returns the names of the numbers that the job's command must print, the fitness first.
func (j Run) OwnNumbers() (names []string) {
	for _, name := range append([]string{j.Fitness}, j.Objectives...) {
		if f := objective.Fitness(name); f.Own() && !slices.Contains(names, f.Name()) {
			names = append(names, f.Name())
		}
	}
	return names
}

// CommandName matches the names by which operators allow commands on their workers.
var CommandName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// BringsCommand reports whether the job has a command line, and not only the name of one.
func (j Run) BringsCommand() bool {
	return j.FitnessCommand != "" && !CommandName.MatchString(j.FitnessCommand)
}

// CommandID returns what a worker must have a command for: the name that the job gives or, for a
// command line, a digest that is no name. It is empty without a command.
func (j Run) CommandID() string {
	if !j.BringsCommand() {
		return j.FitnessCommand
	}
	return fmt.Sprintf("sha256.%.12x", sha256.Sum256([]byte(j.FitnessCommand)))
}

// OwnCommand returns the command that the process which starts the job may run, by its
// [Run.CommandID]; nil if there is none.
func (j Run) OwnCommand() map[string]string {
	if !j.BringsCommand() {
		return nil
	}
	return map[string]string{j.CommandID(): j.FitnessCommand}
}

// measuredGenerations is the number of generations that the default budget of a job that
// [Run.Measures] pays for.
const measuredGenerations = 6

// setFitness sets the defaults that follow from a fitness other than KL. SeqLen must be set.
func (j *Run) setFitness() {
	if j.Fitness = strings.TrimPrefix(j.Fitness, "min:"); j.Fitness == "" || j.Fitness == objective.KL.Name {
		j.Fitness = ""
		return
	}
	// Perplexity orders candidates as its logarithm does. A command may print numbers of these names.
	others := map[string]objective.Objective{"ppl": objective.NLL, "perplexity": objective.NLL, "accuracy": objective.Error, "max:accuracy": objective.Error}
	if o, ok := others[j.Fitness]; ok && j.FitnessCommand == "" {
		j.Fitness = o.Name
	}
	if keys, _ := j.evoPressKeys(); j.Target == "" && keys == nil {
		set(&j.Method, MethodNSGA2)
	}
	set(&j.Method, MethodEvoPress)
	if j.FitnessCommand != "" {
		set(&j.FitnessLimit, 10*time.Minute)
	}
	switch each := cmp.Or(j.Offspring, j.Population, search.FixedOffspring); {
	case !j.Measures():
	case j.Time > 0 && j.Generations == 0:
		set(&j.Budget, NoBudget)
	default: // a candidate counts as one window; the first population and the parents are extra
		set(&j.Budget, int64(cmp.Or(j.Generations, measuredGenerations)+1)*int64(each+1)*int64(j.SeqLen))
	}
}

// NoteFitnessLimit puts the job's FitnessLimit in force in the folder of its run.
func (j Run) NoteFitnessLimit(folder string) error {
	if j.FitnessLimit == 0 {
		return nil
	}
	was, err := read[Run](folder, jobdir.RunJob, "run directory")
	if err != nil || was.FitnessLimit == j.FitnessLimit {
		return err
	}
	was.FitnessLimit = j.FitnessLimit
	return was.Write(folder)
}

// validateFitness checks the fitness and its command.
func (j Run) validateFitness() error {
	f, has := j.Goal(), j.FitnessCommand != ""
	switch {
	case has && (!f.Own() || f.Name() == ""):
		return fault.Setting("fitness", "want the name of a metric that --fitness-command prints, such as joules or "+
			"max:accuracy; the names kl, nll, error and bytes are reserved")
	case !has && !f.OnText() && j.Fitness != objective.Error.Name:
		return fault.Setting("fitness", "%q is not kl, nll, perplexity or error, and there is no --fitness-command that could print it", j.Fitness)
	case !has && j.FitnessLimit != 0, j.FitnessLimit < 0:
		return fault.Setting("fitness-limit", "this timeout needs --fitness-command and must be more than 0")
	case j.Fitness == objective.Error.Name && j.Task == "":
		return fault.Setting("fitness", "error needs --task; to measure accuracy with your own script, give --fitness-command")
	case j.Fitness != "" && j.Method == MethodGuided:
		return fault.Setting("method", "%s can only optimize KL divergence; --fitness %s needs %s, %s or %s", MethodGuided, j.Fitness, MethodEvoPress, MethodNSGA2, MethodLINAS)
	case j.Measures() && (j.Schedule == SchedulePublished || len(j.Survivors)+len(j.StageTokens) > 0):
		return fault.Setting("fitness", "%s is not measured on text windows, so selection has no stages: leave out "+
			"--schedule, --survivors and --stage-tokens", j.Fitness)
	case has && j.Heal != "":
		return fault.Setting("heal", "healing cannot be combined with --fitness-command; use finetune on the result instead")
	case j.BringsCommand():
		if err := CheckCommand(j.FitnessCommand); err != nil {
			return fault.Setting("fitness-command", "%w", err)
		}
		if strings.Contains(j.FitnessCommand, "{file}") && j.Deployable == "" {
			return fault.Setting("fitness-command", "{file} needs --size or --deployable to determine the file format")
		}
	}
	return nil
}

// CheckCommand returns an error unless a command line can measure candidates.
func CheckCommand(line string) error {
	if !strings.Contains(line, "{config}") && !strings.Contains(line, "{file}") {
		return fmt.Errorf("%q is not told which candidate to evaluate: add {file} for the model file, or {config} for its configuration", line)
	}
	_, err := command.Split(line)
	return err
}
