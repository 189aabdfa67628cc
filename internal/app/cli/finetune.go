package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) finetuneCommand() *cobra.Command {
	var sf startFlags
	cmd := &cobra.Command{
		Use:   "finetune [MODEL]",
		Short: "Fine-tune a small fraction of a model's weights, before or after compression",
		Long: `Finetune trains a model on plain text, or on the answers in a file of instruction data. A compressed model
(--config, --bank) is trained to match the predictions of the original, and its pruned weights stay zero.

It writes an adapter for Hugging Face PEFT and a delta, a file that holds the changed weights. Use eval
--delta or export --delta to merge the delta into the model.

The job keeps its own copy of --config, as finetune-config.txt beside the delta.

Use --resume to continue an interrupted job. You can also put the flags in a YAML file and pass it with -f.`,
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
	f.StringVarP(&sf.file, "file", "f", "", "read flags from this YAML `file`; flags on the command line take precedence")
	f.StringVar(&sf.Out, "out", "", "output `directory` of the training job (default: runs/ID in the data directory)")
	f.BoolVar(&sf.Resume, "resume", false, "resume the job in --out, or the earlier job that had the same settings")
	f.BoolVar(&sf.Dry, "dry-run", false, "print the job's settings and what it would train, without running it")
	s.limitFlags(f)
	s.storeFlag(f)
	s.teamFlags(f)
	sf.portFlags(f)
	briefHelp(cmd, "model", "config", "bank", "text", "method", "density", "steps", "learning-rate", "file", "out", "resume", "dry-run", "store", "data", "json")
	return cmd
}

// finetuneFlags adds the flags of a training's job. Their names equal the keys in finetune.yaml.
func finetuneFlags(f *pflag.FlagSet, j *jobs.Training) {
	flagsOfRun(f, "model")
	f.StringVar(&j.Teacher, "teacher", j.Teacher, "`model` to distill from (default: the input model before --config is applied)")
	f.StringVar(&j.Config, "config", j.Config, "configuration `file` that says how to compress the model before "+
		"training (default: no compression)")
	f.StringVar(&j.Bank, "bank", j.Bank, "`bank` that holds the calibrated levels of --config")
	f.StringVar(&j.Text, "text", j.Text, "`files` with training text, or with instruction data as JSON or a table "+
		"(required, except for the built-in model)")
	f.StringVar(&j.Method, "method", j.Method, "fine-tuning method: spiel-ag, spiel-ma, static-grad, static-random, "+
		"lora, dsee, full, or scales, which trains only the quantization scales and so keeps the model's types "+
		"and size (default spiel-ag)")
	f.Float64Var(&j.Density, "density", j.Density, "`fraction` of the model's parameters to train (default 0.02)")
	f.Int64Var(&j.Params, "params", j.Params, "number of parameters to train, as an alternative to --density")
	f.IntVar(&j.Rank, "rank", j.Rank, "rank for lora and dsee (default: for lora, the rank that --density or --params allows; for dsee, 8)")
	f.Float64Var(&j.Alpha, "alpha", j.Alpha, "for lora and dsee: scale the low-rank update by alpha/rank (default 16)")
	f.StringVar(&j.LowRank, "low-rank", j.LowRank, "how lora and dsee apply the low-rank update to a pruned model: "+
		"unmerged or merged-masked (default unmerged)")
	f.StringVar(&j.Support, "support", j.Support, "which weights may be trained: restricted (only those that "+
		"pruning kept) or free (pruned weights may grow back, up to --size) (default restricted)")
	f.StringVar(&j.Size, "size", j.Size, "for --support free: maximum `size` of the stored model, such as 90MB")
	f.StringVar(&j.Objective, "objective", j.Objective, "training loss: kl (distillation from the original model) "+
		"or nll (next-token prediction) (default kl with --config, otherwise nll)")
	f.Float64Var(&j.Temperature, "temperature", j.Temperature, "temperature for --objective kl (default 1)")
	f.IntVar(&j.Steps, "steps", j.Steps, "number of optimizer steps (default 70)")
	f.IntVar(&j.Batch, "batch", j.Batch, "number of text windows or instructions per microbatch (default 8)")
	f.IntVar(&j.Accumulation, "accumulation", j.Accumulation, "number of microbatches per optimizer step (default 1)")
	f.IntVar(&j.SeqLen, "seq-len", j.SeqLen, "length of a text window, or maximum length of an instruction, in tokens (default 512)")
	flagsOfRun(f, "max-windows")
	f.StringVar(&j.Part, "part", j.Part, "part of the text to train on: all (everything except the held-out text) "+
		"or calibration (which also excludes the text that a run searches on) (default all)")
	f.Float64Var(&j.LearningRate, "learning-rate", j.LearningRate, "peak learning rate (default: depends on the "+
		"method and the model size; about 3e-4 for 100M parameters)")
	f.IntVar(&j.Warmup, "warmup", j.Warmup, "number of learning rate warmup steps (default 0)")
	f.StringVar(&j.Scheduler, "scheduler", j.Scheduler, "learning rate schedule: constant, linear or cosine (default linear)")
	f.Float64Var(&j.WeightDecay, "weight-decay", j.WeightDecay, "weight decay toward the original weights (default 0)")
	f.IntVar(&j.ReselectionSteps, "reselection-steps", j.ReselectionSteps, "for SpIEL: number of steps between "+
		"reselections of the trainable weights (default 20)")
	f.IntVar(&j.SelectionAccumulationSteps, "selection-accumulation-steps", j.SelectionAccumulationSteps, "for SpIEL: number of "+
		"steps over which gradients are accumulated for each selection (default 5)")
	f.Float64Var(&j.InitialReselectionRate, "initial-reselection-rate", j.InitialReselectionRate, "for SpIEL: `fraction` of "+
		"the trainable weights that the first reselection replaces (default 0.2)")
	f.BoolVar(&j.CrossTensor, "cross-tensor", j.CrossTensor, "for SpIEL: let trainable weights move between matrices")
	f.StringVar(&j.Subnets, "subnets", j.Subnets, "`directory` of a run with --space width; its subnetworks are trained together")
	f.Float64Var(&j.Smallest, "smallest", j.Smallest, "size of the smallest subnetwork to train, as a `fraction` of "+
		"all attention and MLP parameters (default 0.5)")
	fractions(f, "density", "initial-reselection-rate", "smallest")
	flagsOfRun(f, "seed", "numerics")
	f.StringVar(&j.Name, "name", j.Name, "`name` of the training job (default: derived from the model and the method)")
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
			s.Say("this training job has already finished; its result is below (use another --seed to train again)")
			return s.printer.PrintTraining(p, nil)
		}
	}
	if err := s.restoreBank(ctx, p); err != nil {
		return err
	}
	if !p.Exists {
		plan, err := training.NewPlan(ctx, p.Job, s.resolver.Hub())
		if err != nil {
			return err
		}
		if plan.NoPEFT != "" {
			s.Say("note    no PEFT adapter will be written, because %s: merge the delta with export, or use --method lora", plan.NoPEFT)
		}
		if plan.Note != "" {
			s.Say("warning %s", plan.Note)
		}
	}
	return s.launcher.Execute(ctx, launch.Order{Kind: catalog.Training, At: p.Location, Workers: 1, Resume: r.Resume, Ports: on}, launch.Steps{
		Write: func() error { return p.Job.Write(p.Folder) },
		Start: func(b *launch.Backend, attributes bool, t payload.Tuning) error {
			if err := p.Job.CopyInputs(p.Folder); err != nil {
				return err
			}
			in := evalworker.FinetuneInput(p.Folder, p.ID, p.Job)
			in.Attributes, in.Tuning = attributes, t
			_, err := workflows.StartFinetune(ctx, b.Client, in)
			return err
		},
		Print: func(b *launch.Backend, _ time.Duration) error { return s.printer.PrintTraining(p, b) },
	})
}
