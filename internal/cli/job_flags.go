package cli

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
)

// startFlags are the flags of run, finetune and nas that are no part of the job.
type startFlags struct {
	file string
	catalog.Where
	ports launch.Ports
}

// portFlags adds the flags for the ports of the embedded server.
func (sf *startFlags) portFlags(f *pflag.FlagSet) {
	f.IntVar(&sf.ports.Server, "port", 0, "port of the embedded server (0: a free one)")
	f.IntVar(&sf.ports.UI, "ui-port", 0, "port of the embedded UI (0: a free one)")
}

// jobFile returns the file that --file names. It is read only once, since it may be a pipe.
func (s *session) jobFile(path string) (_ resolve.File, err error) {
	if s.file.Name == "" {
		s.file, err = resolve.ReadJobFile(path)
	}
	return s.file, err
}

// requestOf returns the request that the flags of a command, its arguments and its job's file make.
func requestOf[J resolve.Job](s *session, flags *pflag.FlagSet, sf startFlags) (resolve.Request[J], error) {
	file, err := s.jobFile(sf.file)
	if err != nil {
		return resolve.Request[J]{}, err
	}
	r, err := resolve.NewRequest[J](file, settingsOf(flags, resolve.HasKey[J]), func(key string) bool { return flags.Lookup(key) != nil })
	r.Where = sf.Where
	return r, err
}

// settingsOf returns the given flags whose names want accepts, and the model if that is an argument.
func settingsOf(flags *pflag.FlagSet, want func(key string) bool) (all []resolve.Setting) {
	if flags.NArg() > 0 {
		all = append(all, resolve.Setting{Key: "model", Value: flags.Arg(0)})
	}
	flags.Visit(func(f *pflag.Flag) {
		if want(f.Name) {
			all = append(all, resolve.Setting{Key: f.Name, Value: textOf(f)})
		}
	})
	return all
}

// textOf returns the value of a flag as a command line has it.
func textOf(f *pflag.Flag) string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}
	return f.Value.String()
}

// jobOfFlags returns the job of a command that has flags of run, and carries out no run.
func (s *session) jobOfFlags(ctx context.Context, flags *pflag.FlagSet) (jobs.Run, error) {
	r, err := requestOf[jobs.Run](s, flags, startFlags{})
	if err != nil {
		return r.Job, err
	}
	return s.resolver.BuildJob(ctx, resolve.RunRequest{Request: r})
}

// jobFlags binds the flags of a job to j, whose values become the defaults. The names equal the
// keys in job.yaml.
func jobFlags(f *pflag.FlagSet, j *jobs.Run) {
	f.StringVar(&j.Model, "model", j.Model, modelUsage+" (default builtin)")
	f.StringVar(&j.Teacher, "teacher", j.Teacher, "model to stay close to, such as the original of a fine-tuned one (default: the model itself)")
	f.StringVar(&j.Text, "text", j.Text, "text like what the model will read, to calibrate, search and test on: files, folders or patterns, separated by commas (default: general, which comes with the program; builtin has its own)")
	f.StringVar(&j.HeldOutText, "held-out-text", j.HeldOutText, "another text to test on (default: a quarter of --text)")
	f.StringVar(&j.Task, "task", j.Task, "multiple-choice questions for the final models to answer, as eval --task")
	f.StringVar(&j.Imatrix, "imatrix", j.Imatrix, "llama.cpp's importance file of the model (imatrix.gguf or .dat), to use instead of calibrating")
	f.StringVar(&j.Space, "space", j.Space, "what to search over: quant, sparsity, drop (leave out sub-blocks), width (also narrow them) or joint (drop and quantize) (default quant)")
	f.StringVar(&j.Deployable, "deployable", j.Deployable, "runtime that will load the result: gguf (llama.cpp), mlx (Macs), vllm or transformers. Sizes are those of its files (default: gguf, or none if --space is given)")
	f.StringSliceVar(&j.Types, "types", j.Types, "levels to choose from with --deployable, of those of equal size the preferred one first: for gguf ggml's types, for mlx dense and layouts from 2b-g128 to 8b-g32, for the others dense, int8, smooth-int8, fp8 and layouts such as 4b-g64, each also with +a8 for 8-bit inputs, and for transformers nf4 and fp4 (default "+
		strings.Join(jobs.DefaultTypes(jobs.DeployableGGUF), ",")+"; mlx: all layouts; vllm, transformers: "+strings.Join(jobs.DefaultTypes(jobs.DeployableVLLM), ",")+")")
	f.StringSliceVar(&j.Imports, "import", j.Imports, "names of banks that bank import has made, whose levels are chosen from too")
	f.BoolVar(&j.ImportOnly, "import-only", j.ImportOnly, "choose from the levels of --import alone")
	f.StringVar(&j.Target, "target", j.Target, "size=90MB, bpw=3, sparsity=50% or drop=0.25, never exceeded (default: find the best model for every size)")
	f.StringSliceVar(&j.Sizes, "write", j.Sizes, "sizes of GGUF files or MLX folders to write after a search of the whole front, such as 4.5GB,6GB")
	f.StringVar(&j.Memory, "memory", j.Memory, "memory that llama.cpp or MLX may take, such as 8GB: weights, cache and buffers; the types of the cache are chosen too. For --deployable vllm weights and cache, without its buffers")
	f.StringVar(&j.Context, "context", j.Context, "tokens of context for --memory, such as 32k (default 8192, or as many as the model was trained for)")
	f.StringSliceVar(&j.CacheTypes, "cache-types", j.CacheTypes, "types that the cache of --memory may have, keys and values in any pair, such as f16,q8_0,q5_1,q4_0; on NVIDIA cards most pairs are slower unless llama.cpp is built with GGML_CUDA_FA_QUANTS=all (default f16, q8_0 or q4_0 for both; vllm: f16 or fp8)")
	f.Float64Var(&j.Speed, "speed", j.Speed, "tokens per second that the GGUF file is to generate at least, on --device")
	f.StringVar(&j.Device, "device", j.Device, "where the file will run: here, a file that bench --types --json wrote on another machine, or a kind of CPU with its cores, avx2:8 or avx512:8. Without --speed the fastest of equally good mixes is taken; none picks by size alone (default: any, CPUs in general; with --speed: here)")
	f.StringVar(&j.Method, "method", j.Method, "guided (by gradients), evopress, nsga2 or linas (these two for the whole front), or random (default guided)")
	f.StringSliceVar(&j.Objectives, "objectives", j.Objectives, "what the front trades off: bytes, macs (multiply-adds per token), prefill and decode (time per token, on --device or for --space drop and width), kl, nll, error (in --task), numbers of --fitness-command (default: bytes and the fitness)")
	f.StringVar(&j.Fitness, "fitness", j.Fitness, "what an evolutionary search goes by: kl, nll (or perplexity), error (in half of the questions of --task), or a number that --fitness-command prints, with max: before it if higher is better (default kl)")
	f.StringVar(&j.FitnessCommand, "fitness-command", j.FitnessCommand, "command that prints numbers of a candidate as JSON, such as './score.py {file} {part}', also with {config}, {model} and {bank}; or a name of --allow-command on the workers")
	durationVar(f, &j.FitnessLimit, "fitness-limit", "time after which that command is killed and its candidate has failed (default: 10m)")
	f.StringVar(&j.SpeedCommand, "speed-command", j.SpeedCommand, "command that measures prefill and decode of the GGUF file {}, such as 'llama-bench -o json -m {}' (default: the evaluator's own speed)")
	f.StringVar(&j.Schedule, "schedule", j.Schedule, "for evopress: published, the paper's algorithm and numbers, 26 to 184 million tokens; or scaled, a variant for small budgets with exchanges and merged candidates (default scaled)")
	f.IntVar(&j.Generations, "generations", j.Generations, "for evopress, nsga2 and linas: generations at most (default: by --schedule, like the next four)")
	f.IntVar(&j.Offspring, "offspring", j.Offspring, "for evopress: children of a generation")
	f.IntSliceVar(&j.Survivors, "survivors", j.Survivors, "for evopress: candidates that each stage of selection keeps, such as 8,2,1")
	f.IntSliceVar(&j.StageTokens, "stage-tokens", j.StageTokens, "for evopress: tokens that each stage scores a candidate on, such as 2048,16384,65536")
	f.IntVar(&j.Mutations, "mutations", j.Mutations, "for evopress: level switches in a child, at most")
	f.IntVar(&j.Population, "population", j.Population, "for nsga2 and linas: candidates of a generation (default: by the budget)")
	durationVar(f, &j.Time, "time", "time to make the first file better in, such as 2h or 1d: by refining on as much text as fits, and by a search if one is likely to help (default: one search, and refining on the calibration text)")
	f.StringVar(&j.Fold, "fold", j.Fold, "auto: scales are folded into the norms of a GGUF file where llama.cpp would lose precision on large inputs; none: for a file that has to take adapters made for the original (default auto, but none with --rotate or --import)")
	f.BoolVar(&j.Rotate, "rotate", j.Rotate, "store matrices rotated, which lowers the error further; only llama.cpp 0.7.0 and later runs such a file, and older runtimes may write nonsense (dense Llama and Qwen3 models)")
	f.StringVar(&j.Refine, "refine", j.Refine, "tokens on which the matrices of the answer are rounded again, each making up for the errors before it, such as 64k; auto: the calibration text, and more with --time; or none (default auto, but none with --heal, other methods than guided, or no size)")
	tokensVar(f, &j.Budget, "budget", "tokens to evaluate candidates on, such as 2M (default: as many as it takes to the first file, which is --calibration-tokens and 48 windows; for methods other than guided 1048576, builtin 524288)")
	f.Uint64Var(&j.Seed, "seed", j.Seed, "seed for every random choice")
	f.IntVar(&j.SeqLen, "seq-len", j.SeqLen, "tokens per window (default 512)")
	f.IntVar(&j.MaxWindows, "max-windows", j.MaxWindows, "windows of the text to use at most (0: all)")
	tokensVar(f, &j.CalibrationTokens, "calibration-tokens", "tokens to calibrate on at most (default 16384; builtin 32768)")
	f.StringVar(&j.Calibrate, "calibrate", j.Calibrate, "dense: on the activations of the original model, or sequential: on those of the blocks that are compressed already (default dense)")
	f.StringVar(&j.SparsityMethod, "sparsity-method", j.SparsityMethod, "sparsegpt, wanda, lowrank (low rank plus sparse) or magnitude (default sparsegpt)")
	f.Float64Var(&j.SparsityStep, "sparsity-step", j.SparsityStep, "step between two levels: below 1 a fraction of a module's weights, else a number of weights, EvoPress's Δ (default 0.125)")
	f.StringVar(&j.SparsityPattern, "sparsity-pattern", j.SparsityPattern, "such as 2:4, or 2:4+gptq-4b-g128 to quantize what is left: every module has this pattern or is dense")
	f.StringVar(&j.QuantMethod, "quant-method", j.QuantMethod, "rounding: cd, gptq (faster to build), rtn, any method that bank levels lists with a number of bits, or with --deployable also imatrix (default cd)")
	f.IntSliceVar(&j.Widths, "widths", j.Widths, "numbers of channels that an MLP may keep, for --space width (default a quarter, a half and three quarters)")
	f.IntSliceVar(&j.Groups, "groups", j.Groups, "numbers of KV heads that an attention may keep, for --space width (default: all)")
	f.IntVar(&j.Group, "group", j.Group, "weights that share a scale (default 64)")
	f.IntSliceVar(&j.Bits, "bits", j.Bits, "bit widths to choose from, for --space quant and joint (default 2,3,4,5,6)")
	f.StringVar(&j.Numerics, "numerics", j.Numerics, "exact: float32, the same bits on every CPU, or fast: bfloat16 products, the same bits on one kind of CPU (default fast where the CPU multiplies bfloat16 numbers, else exact)")
	f.StringVar(&j.Evaluator, "evaluator", j.Evaluator, evaluatorUsage)
	f.StringVar(&j.Heal, "heal", j.Heal, "fine-tune at the end: best (the answer), size=90MB (the best point of at most that size) or front (every point measured on held-out text) (default: none)")
	f.StringVar(&j.HealMethod, "heal-method", j.HealMethod, "as finetune --method (default scales for --space quant and joint, else spiel-ag; lora with --heal-rank or --heal-density)")
	f.IntVar(&j.HealRank, "heal-rank", j.HealRank, "as finetune --rank (default 1 for lora)")
	f.Float64Var(&j.HealDensity, "heal-density", j.HealDensity, "as finetune --density (default 0.02, for lora given by --heal-rank)")
	f.Float64Var(&j.HealLearningRate, "heal-learning-rate", j.HealLearningRate, "as finetune --learning-rate (default: by the method and the size of the model)")
	f.IntVar(&j.HealSteps, "heal-steps", j.HealSteps, "training steps for a point, of about 4096 tokens each (default 73, 300 thousand tokens)")
	f.IntVar(&j.Workers, "workers", j.Workers, "candidates to evaluate at once in this process (default 1; does not affect results)")
	f.StringVar(&j.Bank, "bank", j.Bank, "folder for banks, which keep levels and prices for later runs (default: banks in the data folder)")
	f.StringVar(&j.Name, "name", j.Name, "name of the run (default: the model and the space)")
	fractions(f, "sparsity-step", "heal-density")
}
