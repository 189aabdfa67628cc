package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) nasCommand() *cobra.Command {
	var sf startFlags
	cmd := &cobra.Command{
		Use:   "nas [MODEL]",
		Short: "Find the best subnetworks of a model, in depth and width, for every size",
		Long: `Nas trains a model so that its subnetworks stay good, and searches these: which sub-blocks to keep, how wide
each MLP is and, with --groups, how many KV heads each attention has. Then it quantizes one of them. Its steps
have folders of their own below --out:

  sorted       the model with its channels and KV heads sorted by importance (model sort)
  first        a search over its subnetworks (run --space width), which also prices every part
  tune         the training of good subnetworks of all sizes together (finetune --subnets first)
  tuned        the resulting model (export --delta)
  search       a search over its subnetworks, judged by the original (run --space width --teacher sorted);
               the best one of --size is trained further (--heal)
  subnet.gguf  that one as a model of its own (export)
  quantized    a search over its quantization, judged by the original (run --deployable gguf --teacher sorted)

Interrupted jobs continue with --resume. jobs pause, resume, stop and extend reach the run or the training that
is the current step. Every flag can also be a key of a YAML file given with -f.`,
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
	f.StringVarP(&sf.file, "file", "f", "", "YAML file with the job")
	f.StringVar(&sf.Out, "out", "", "folder for all steps (default: runs/ID in the data folder)")
	f.BoolVar(&sf.Resume, "resume", false, "resume the job in --out, or the same job as before")
	f.BoolVar(&sf.Dry, "dry-run", false, "only print the job and what its steps take")
	s.limitFlags(f)
	s.storeFlag(f)
	s.teamFlags(f)
	sf.portFlags(f)
	return cmd
}

// subnetsFlags binds the flags of nas's job to j, whose values become the defaults. The names equal
// the keys in nas.yaml.
func subnetsFlags(f *pflag.FlagSet, j *jobs.Subnets) {
	f.StringVar(&j.Model, "model", j.Model, modelUsage+" (default builtin)")
	f.StringVar(&j.Text, "text", j.Text, "text to train, search and test on, as run --text (default: a text that the model writes itself; the builtin model has one)")
	f.StringVar(&j.Task, "task", j.Task, "multiple-choice questions for the final models of each search; with --objectives bytes,error the search over subnetworks goes by half of them, as run --fitness error")
	f.IntSliceVar(&j.Widths, "widths", j.Widths, "as run --widths")
	f.IntSliceVar(&j.Groups, "groups", j.Groups, "as run --groups")
	f.StringSliceVar(&j.Objectives, "objectives", j.Objectives, "as run --objectives, for the search over the trained subnetworks; bytes are added where a later step needs the best of --size")
	f.StringVar(&j.SpeedCommand, "speed-command", j.SpeedCommand, "as run --speed-command")
	f.Float64Var(&j.Smallest, "smallest", j.Smallest, "as finetune --smallest (default 0.5)")
	fractions(f, "smallest")
	f.StringVar(&j.Method, "method", j.Method, "as finetune --method (default full)")
	f.StringVar(&j.Search, "search", j.Search, "as run --method, for the search over the trained subnetworks: guided, or LLaMA-NAS's linas or nsga2 (default guided)")
	f.IntVar(&j.Population, "population", j.Population, "as run --population, for that search")
	f.IntVar(&j.Steps, "steps", j.Steps, "steps of the training of all subnetworks, and of the further training of one (default 70; builtin 20)")
	tokensVar(f, &j.Budget, "budget", "tokens to evaluate candidates on in each search (default 524288; builtin 131072)")
	f.StringVar(&j.Size, "size", j.Size, "largest size, in 16 bits, of the subnetwork that is trained further and quantized, such as 180MB (default: 70 % of the model's)")
	f.BoolVar(&j.NoHeal, "no-heal", j.NoHeal, "do not train it further")
	f.BoolVar(&j.NoQuantize, "no-quantize", j.NoQuantize, "do not quantize it")
	f.IntVar(&j.SeqLen, "seq-len", j.SeqLen, "tokens per window (default 512)")
	f.IntVar(&j.MaxWindows, "max-windows", j.MaxWindows, "windows of the text to use (0: all)")
	f.Uint64Var(&j.Seed, "seed", j.Seed, "seed of every random choice")
	f.StringVar(&j.Numerics, "numerics", j.Numerics, "exact or fast, as for run")
	f.StringVar(&j.Bank, "bank", j.Bank, "folder that holds banks (default: banks in the data folder)")
	f.StringVar(&j.Name, "name", j.Name, "name of the job (default: the model)")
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
			s.Say("this job was done before; its results are below (--seed N searches again)")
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
