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
		Short: "Search for smaller architectures by removing and narrowing layers",
		Long: `Nas runs a neural architecture search. It trains a model so that its subnetworks perform well, and then
searches for the best subnetwork at each size: which attention and MLP sub-blocks to keep, how wide each MLP
is and, with --groups, how many KV heads each layer has. Finally it quantizes one subnetwork. Each step
writes its output under --out:

  sorted       the model with its channels and KV heads sorted by importance (model sort)
  first        an initial search, which also estimates the KL cost of removing each part (run --space width)
  tune         joint training of good subnetworks of all sizes (finetune --subnets first)
  tuned        the trained model (export --delta)
  search       a search over the trained model's subnetworks (run --space width --teacher sorted);
               the best subnetwork within --size is then trained further (--heal)
  subnet.gguf  that subnetwork as a standalone model (export)
  quantized    a search for its quantization types (run --deployable gguf --teacher sorted)

Use --resume to continue an interrupted job. The commands jobs pause, resume, stop and extend act on the
current step. You can also put the flags in a YAML file and pass it with -f.`,
		Example: `  paretopress nas --out subnets
  paretopress nas --model model.gguf --text corpus.txt --steps 200 --size 180MB --out subnets
  paretopress nas --model model.gguf --task arc.jsonl --objectives bytes,error --search linas
  paretopress nas --resume --out subnets
  paretopress export subnets/quantized best --out small.gguf`,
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
	return cmd
}

// subnetsFlags adds the flags of nas's job. Their names equal the keys in nas.yaml.
func subnetsFlags(f *pflag.FlagSet, j *jobs.Subnets) {
	flagsOfRun(f, "model")
	f.StringVar(&j.Text, "text", j.Text, "`files` with training and evaluation text, as for run --text (default: "+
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
	f.StringVar(&j.Search, "search", j.Search, "method for searching the trained subnetworks: guided, or linas or "+
		"nsga2 as in LLaMA-NAS (default guided, or linas if --objectives includes error)")
	flagsOfRun(f, "population")
	f.IntVar(&j.Steps, "steps", j.Steps, "number of steps for training all subnetworks, and again for healing the "+
		"selected one (default 70; 20 for the built-in model)")
	tokensVar(f, &j.Budget, "budget", "number of tokens that each search may evaluate candidates on (default "+
		"524288; 131072 for the built-in model)")
	f.StringVar(&j.Size, "size", j.Size, "maximum 16-bit `size` of the subnetwork that is selected for further "+
		"training and quantization, such as 180MB (default: 70% of the model's size)")
	f.BoolVar(&j.NoHeal, "no-heal", j.NoHeal, "do not train the selected subnetwork further")
	f.BoolVar(&j.NoQuantize, "no-quantize", j.NoQuantize, "do not quantize the selected subnetwork")
	flagsOfRun(f, "seq-len", "max-windows", "seed", "numerics", "bank")
	f.StringVar(&j.Name, "name", j.Name, "`name` of the job (default: derived from the model)")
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
	return s.launcher.Execute(ctx, launch.Order{Kind: catalog.Subnets, At: p.Location, Workers: 1, Resume: r.Resume, Ports: on}, launch.Steps{
		Write: func() error { return p.Job.Write(p.Folder) },
		Start: func(b *launch.Backend, attributes bool, t payload.Tuning) error {
			in := payload.SubnetsInput{Folder: p.Folder, ID: p.ID, Model: p.Job.ModelName(), Seed: p.Job.Seed, Attributes: attributes, Tuning: t}
			_, err := workflows.StartSubnets(ctx, b.Client, in)
			return err
		},
		Print: func(b *launch.Backend, took time.Duration) error { return s.printer.PrintSubnets(p, b, took) },
	})
}
