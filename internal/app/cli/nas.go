package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) nasCommand() *cobra.Command {
	var sf startFlags
	cmd := &cobra.Command{
		Use:   "nas [MODEL]",
		Short: "Find the smallest model that does your task, or search for smaller architectures",
		Long: `Nas runs a neural architecture search.

With --examples, it finds the smallest model that does one task. It prunes the model while it trains it on
your prompts and answers, quantizes several sizes, and measures their accuracy on held-out examples. The
results are GGUF files for llama.cpp, and selected.gguf is a copy of the selected one.

Without --examples, it keeps the model general. It trains the model so that its subnetworks perform well on
text, searches for the best subnetwork at each size, and quantizes one. Its steps write these outputs:

  sorted       the model with its channels and KV heads sorted by importance
  first        an initial search, which also estimates the KL cost of removing each part
  tune, tuned  the joint training of good subnetworks of all sizes, and the trained model
  search       a search over the trained model's subnetworks; the best within --size is trained further
  subnet.gguf  that subnetwork as a standalone model
  quantized    a search for its quantization types

Use --resume to continue an interrupted job.`,
		Example: `  paretopress nas --examples builtin --out small
  paretopress nas --model hf:owner/name --examples requests.jsonl --size 10MB --out small
  paretopress nas --model small.gguf --teacher large.gguf --examples prompts.txt --time 8h --out small
  paretopress nas --model model.gguf --text corpus.txt --size 180MB --out subnets
  paretopress nas --resume --out small`,
		Args: modelArgument,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := requestOf[jobs.Subnets](s, cmd.Flags(), sf)
			if err != nil {
				return err
			}
			return s.nas(cmd.Context(), r, sf.ports)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	subnetsFlags(f, &jobs.Subnets{})
	f.StringVarP(&sf.file, "file", "f", "", "read flags from this YAML `file`; flags on the command line take precedence")
	f.StringVar(&sf.Out, "out", "", "output `directory` for all steps (default: runs/ID in the data directory)")
	f.BoolVar(&sf.Resume, "resume", false, "resume the job in --out, or the earlier job that had the same settings")
	f.BoolVar(&sf.Dry, "dry-run", false, "print the job's settings and an estimate for each step, without running it")
	s.limitFlags(f)
	s.storeFlag(f)
	s.teamFlags(f)
	sf.portFlags(f)
	s.llamaFlag(f)
	briefHelp(cmd, "model", "examples", "test", "prompt-field", "answer-field", "teacher", "time", "text", "size",
		"out", "resume", "dry-run")
	return cmd
}

// subnetsFlags adds the flags of nas's job. Their names equal the keys in nas.yaml.
func subnetsFlags(f *pflag.FlagSet, j *jobs.Subnets) {
	flagsOfRun(f, "model")
	examplesFlags(f, j)
	f.StringVar(&j.Text, "text", j.Text, "without --examples: `files` with training and evaluation text (default: "+
		"text that the model generates; the built-in model has its own text)")
	f.StringVar(&j.Task, "task", j.Task, "`file` of multiple-choice questions to evaluate the final models of each "+
		"search on; with --objectives bytes,error, half of the questions also guide the search")
	flagsOfRun(f, "widths", "groups")
	f.StringSliceVar(&j.Objectives, "objectives", j.Objectives, "metrics of the Pareto front of trained "+
		"subnetworks, named as for run --objectives. Unlike in run, listing error makes the search optimize "+
		"accuracy on --task. bytes is added if a later step needs the best model within --size (default bytes,kl)")
	flagsOfRun(f, "speed-command")
	f.Float64Var(&j.Smallest, "smallest", j.Smallest, "size of the smallest subnetwork to train, as a `fraction` of "+
		"all attention and MLP parameters (default 0.5)")
	fractions(f, "smallest")
	f.StringVar(&j.Method, "method", j.Method, "fine-tuning method; see finetune --method (default full)")
	f.StringVar(&j.Search, "search", j.Search, "search method. With --examples: importance (the default), or evolution, which "+
		"also trains several shapes and keeps the best. Otherwise: guided, or linas or "+
		"nsga2 as in LLaMA-NAS (default guided, or linas if --objectives includes error)")
	flagsOfRun(f, "population")
	f.IntVar(&j.Steps, "steps", j.Steps, "number of steps for training all subnetworks, and again for healing the "+
		"selected one (default 70; 20 for the built-in model)")
	tokensVar(f, &j.Budget, "budget", "number of tokens that each search may evaluate candidates on (default "+
		"524288; 131072 for the built-in model)")
	f.StringVar(&j.Size, "size", j.Size, "with --examples: maximum `size` of the final file, such as 10MB; if you omit it, "+
		"the smallest file within two points of the best accuracy is selected. Otherwise: maximum 16-bit size of the "+
		"selected subnetwork (default: 70% of the model's size)")
	f.BoolVar(&j.NoHeal, "no-heal", j.NoHeal, "do not train the selected subnetwork further")
	f.BoolVar(&j.NoQuantize, "no-quantize", j.NoQuantize, "do not quantize the selected subnetwork")
	flagsOfRun(f, "seq-len", "max-windows", "seed", "numerics", "bank")
	f.StringVar(&j.Name, "name", j.Name, "`name` of the job (default: derived from the model)")
}

// examplesFlags adds the flags that apply only to a job with examples.
func examplesFlags(f *pflag.FlagSet, j *jobs.Subnets) {
	f.StringVar(&j.Examples, "examples", "", "`file` with the prompts and answers of your task (JSONL, JSON or CSV), "+
		"or builtin for a generated task")
	f.StringVar(&j.Test, "test", "", "`file` with separate test examples (default: a part of --examples is held out)")
	f.StringVar(&j.PromptField, "prompt-field", "", "`name` of the column or JSON key that holds the prompts")
	f.StringVar(&j.AnswerField, "answer-field", "", "`name` of the column or JSON key that holds the answers")
	f.StringVar(&j.Teacher, "teacher", "", "`model` that answers those prompts of --examples that have no answer")
	durationVar(f, &j.Time, "time", "with --examples: plan the job to take about this long on this machine, such as 2h "+
		"(default: depends on the model and the examples)")
	f.Float64Var(&j.Work, "work", 0, "amount of training in `TFLOP`; unlike --time, it gives the same plan on every machine")
	f.StringVar(&j.FitnessCommand, "fitness-command", "", "`command` that prints a score from 0 to 1 for each line of the "+
		"file {answers}, such as './score.py {answers}', or a name that the workers define with --allow-command "+
		"(default: exact match, with JSON compared as values)")
	durationVar(f, &j.FitnessLimit, "fitness-limit", "timeout for --fitness-command (default: 10m)")
}

// nas starts or resumes a search for subnetworks and prints its results.
func (s *session) nas(ctx context.Context, r resolve.Request[jobs.Subnets], on launch.Ports) error {
	p, err := s.resolver.PlanSubnets(ctx, r)
	if err != nil {
		return err
	}
	if r.Dry {
		return s.printer.DryRunSubnets(ctx, p)
	}
	if p.Exists && !r.Resume {
		if left, err := catalog.StepLeft(p.Folder, p.Job); err != nil {
			return err
		} else if left == "" {
			s.Say("this job has already finished; its results are below (use another --seed to search again)")
			return s.printer.PrintSubnets(p, nil, 0)
		}
	}
	if !p.Exists {
		if err := s.resolver.CheckSubnets(ctx, p); err != nil {
			return err
		}
	}
	if p.Task != nil {
		s.printer.AnnounceTask(p.Task)
	}
	s.resolver.Commands = p.Job.Fitness().OwnCommand()
	s.resolver.CloseModels() // The workers load their own.
	err = s.launcher.Execute(ctx, launch.Order{Kind: catalog.Subnets, At: p.Location, Workers: 1, Resume: r.Resume, Ports: on}, launch.Steps{
		Write: p.Write,
		Start: func(b *launch.Backend, attributes bool, t payload.Tuning) error {
			in := payload.SubnetsInput{Folder: p.Folder, ID: p.ID, Model: p.Job.ModelName(), Seed: p.Job.Seed, Attributes: attributes, Tuning: t}
			in.Examples = p.Job.HasExamples()
			_, err := workflows.StartSubnets(ctx, b.Client, in)
			return err
		},
		Print: func(b *launch.Backend, took time.Duration) error { return s.printer.PrintSubnets(p, b, took) },
	})
	if err != nil && p.Task != nil {
		s.printer.SayBestTaskFile(p.Folder)
	}
	return err
}
