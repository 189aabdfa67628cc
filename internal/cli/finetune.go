package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) finetuneCommand() *cobra.Command {
	var sf startFlags
	cmd := &cobra.Command{
		Use:   "finetune [MODEL]",
		Short: "Train a few weights of a model, compressed or not",
		Long: `Finetune trains a model on a text, or on the answers in a file of instructions. A compressed model
(--config, --bank) learns to predict what the original does, and pruned weights stay zero.

The result is a delta, a file with the weights that changed, which eval --delta and export --delta merge
into the model, and an adapter for Hugging Face PEFT.

Interrupted trainings continue with --resume. Every flag can also be a key of a YAML file given with -f.`,
		Example: `  paretopress finetune --model model.gguf --text corpus.txt --method spiel-ag --density 0.02 --steps 200
  paretopress finetune --model model.gguf --config pruned.txt --text corpus.txt
  paretopress finetune --model model.gguf --text chats.jsonl --method lora --rank 8 --out my-training
  paretopress finetune --resume --out my-training`,
		Args: modelArgument,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := requestOf[jobs.Training](s, cmd.Flags(), sf)
			if err != nil {
				return err
			}
			return s.finetune(cmd.Context(), r, sf.ports)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	finetuneFlags(f, &jobs.Training{})
	f.StringVarP(&sf.file, "file", "f", "", "YAML file with the flags of the job")
	f.StringVar(&sf.Out, "out", "", "folder of the training (default: runs/ID in the data folder)")
	f.BoolVar(&sf.Resume, "resume", false, "continue the training in --out, or the same job as before")
	f.BoolVar(&sf.Dry, "dry-run", false, "print the job and what it would train, and stop")
	s.limitFlags(f)
	s.storeFlag(f)
	s.teamFlags(f)
	sf.portFlags(f)
	briefHelp(cmd, "model", "config", "bank", "text", "method", "density", "steps", "learning-rate", "file", "out", "resume", "dry-run", "store", "data", "json")
	return cmd
}

// finetuneFlags binds the flags of a training's job to j, whose values become the defaults. The
// names equal the keys in finetune.yaml.
func finetuneFlags(f *pflag.FlagSet, j *jobs.Training) {
	f.StringVar(&j.Model, "model", j.Model, modelUsage+" (default builtin)")
	f.StringVar(&j.Teacher, "teacher", j.Teacher, "model to distil from (default: the model without --config)")
	f.StringVar(&j.Config, "config", j.Config, "file of levels to compress the model to before training (default: none)")
	f.StringVar(&j.Bank, "bank", j.Bank, "bank with the levels that need calibration")
	f.StringVar(&j.Text, "text", j.Text, "text to train on, or instructions in JSON or a table (default: builtin has its own)")
	f.StringVar(&j.Method, "method", j.Method, "spiel-ag, spiel-ma, static-grad, static-random, lora, dsee, full, or scales (those of quantized levels, which keep their type and size) (default spiel-ag)")
	f.Float64Var(&j.Density, "density", j.Density, "weights to train, as a fraction of the model's parameters (default 0.02)")
	f.Int64Var(&j.Params, "params", j.Params, "weights to train, as a number")
	f.IntVar(&j.Rank, "rank", j.Rank, "rank of lora and dsee (default: for lora as --density or --params allow, for dsee 8)")
	f.Float64Var(&j.Alpha, "alpha", j.Alpha, "for lora and dsee: products are scaled by alpha/rank (default 16)")
	f.StringVar(&j.LowRank, "low-rank", j.LowRank, "for lora and dsee on a pruned model: unmerged or merged-masked (default unmerged)")
	f.StringVar(&j.Support, "support", j.Support, "restricted to the weights that pruning has left, or free: pruned weights may return, up to --size (default restricted)")
	f.StringVar(&j.Size, "size", j.Size, "for --support free: largest size of the stored model, such as 90MB")
	f.StringVar(&j.Objective, "objective", j.Objective, "kl: distil the original model, or nll: predict the next token (default kl with --config, else nll)")
	f.Float64Var(&j.Temperature, "temperature", j.Temperature, "temperature for --objective kl (default 1)")
	f.IntVar(&j.Steps, "steps", j.Steps, "optimizer steps (default 70)")
	f.IntVar(&j.Batch, "batch", j.Batch, "windows or instructions per microbatch (default 8)")
	f.IntVar(&j.Accumulation, "accumulation", j.Accumulation, "microbatches per step (default 1)")
	f.IntVar(&j.SeqLen, "seq-len", j.SeqLen, "tokens per window, or at most per instruction (default 512)")
	f.IntVar(&j.MaxWindows, "max-windows", j.MaxWindows, "windows of the text to use at most (0: all)")
	f.StringVar(&j.Part, "part", j.Part, "part of the text to train on: all (but what is held out), or calibration, which a run's search did not use (default all)")
	f.Float64Var(&j.LearningRate, "learning-rate", j.LearningRate, "peak learning rate (default: by the method and the size of the model, about 3e-4 at 100M parameters)")
	f.IntVar(&j.Warmup, "warmup", j.Warmup, "steps over which the learning rate rises")
	f.StringVar(&j.Scheduler, "scheduler", j.Scheduler, "schedule of the learning rate: constant, linear or cosine (default linear)")
	f.Float64Var(&j.WeightDecay, "weight-decay", j.WeightDecay, "weight decay, towards the original weights")
	f.IntVar(&j.ReselectionSteps, "reselection-steps", j.ReselectionSteps, "for SpIEL: steps between two selections of weights (default 20)")
	f.IntVar(&j.SelectionAccumulationSteps, "selection-accumulation-steps", j.SelectionAccumulationSteps, "for SpIEL: steps over which gradients are summed for a selection (default 5)")
	f.Float64Var(&j.InitialReselectionRate, "initial-reselection-rate", j.InitialReselectionRate, "for SpIEL: fraction of the weights that the first selection replaces (default 0.2)")
	f.BoolVar(&j.CrossTensor, "cross-tensor", j.CrossTensor, "for SpIEL: let trainable weights move between matrices")
	f.StringVar(&j.Subnets, "subnets", j.Subnets, "folder of a run with --space width, whose subnetworks to train together")
	f.Float64Var(&j.Smallest, "smallest", j.Smallest, "for --subnets: smallest subnetwork, as a fraction of the weights of all sub-blocks (default 0.5)")
	fractions(f, "density", "initial-reselection-rate", "smallest")
	f.Uint64Var(&j.Seed, "seed", j.Seed, "seed for every random choice")
	f.StringVar(&j.Numerics, "numerics", j.Numerics, "exact: float32, the same bits on every CPU, or fast: bfloat16 products, the same bits on one kind of CPU (default fast where the CPU multiplies bfloat16 numbers, else exact)")
	f.StringVar(&j.Name, "name", j.Name, "name of the training (default: the model and the method)")
}

// finetune starts or resumes a training and prints its result.
func (s *session) finetune(ctx context.Context, r resolve.Request[jobs.Training], on launch.Ports) error {
	p, err := s.resolver.PlanTraining(ctx, r)
	if err != nil {
		return err
	}
	if !p.Exists && p.Job.TeachesItself() {
		return fault.AsUsage(jobs.ErrOwnTeacher)
	}
	if r.Dry {
		return s.printer.DryRunTraining(ctx, p)
	}
	if p.Exists && !r.Resume {
		if done, err := catalog.Trained(p.Folder, p.Job); err != nil {
			return err
		} else if done {
			s.Say("this training was done before; its result is below (--seed N trains again)")
			return s.printer.PrintTraining(p, nil)
		}
	}
	if !p.Exists {
		plan, err := training.NewPlan(ctx, p.Job, s.resolver.Hub())
		if err != nil {
			return err
		}
		if plan.Note != "" {
			s.Say("warning %s", plan.Note)
		}
	}
	return s.launcher.Execute(ctx, launch.Order{Kind: catalog.Training, At: p.Location, Workers: 1, Resume: r.Resume, Ports: on}, launch.Steps{
		Write: func() error { return p.Job.Write(p.Folder) },
		Start: func(b *launch.Backend, attributes bool, t payload.Tuning) error {
			in := evalworker.FinetuneInput(p.Folder, p.ID, p.Job)
			in.Attributes, in.Tuning = attributes, t
			_, err := workflows.StartFinetune(ctx, b.Client, in)
			return err
		},
		Print: func(b *launch.Backend, _ time.Duration) error { return s.printer.PrintTraining(p, b) },
	})
}
