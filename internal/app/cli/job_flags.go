package cli

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
)

// startFlags are the flags of run, finetune and nas that are no part of the job.
type startFlags struct {
	file string
	catalog.Where
	ports launch.Ports
}

// portFlags adds the flags for the ports of the embedded server.
func (sf *startFlags) portFlags(f *pflag.FlagSet) {
	f.IntVar(&sf.ports.Server, "port", 0, "port of the embedded Temporal server (default: any free port)")
	f.IntVar(&sf.ports.UI, "ui-port", 0, "port of the embedded Temporal UI (default: any free port)")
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

// flagsOfRun adds flags that mean the same for another kind of job as for a run. [settingsOf] reads
// their values.
func flagsOfRun(f *pflag.FlagSet, names ...string) {
	var all pflag.FlagSet
	jobFlags(&all, &jobs.Run{})
	for _, name := range names {
		f.AddFlag(all.Lookup(name))
	}
}

// jobFlags binds the flags of a job to j, whose values become the defaults. The names equal the
// keys in job.yaml.
func jobFlags(f *pflag.FlagSet, j *jobs.Run) {
	f.StringVar(&j.Model, "model", j.Model, modelUsage+" (default builtin)")
	f.StringVar(&j.Teacher, "teacher", j.Teacher, "reference `model` for the KL divergence, such as the original of "+
		"a fine-tuned or compressed model (default: the input model itself)")
	f.StringVar(&j.Text, "text", j.Text, "calibration and evaluation text, which should resemble the model's real "+
		"input: `files`, directories or glob patterns, separated by commas (default: general, a built-in text; "+
		"the built-in model has its own text)")
	f.StringVar(&j.HeldOutText, "held-out-text", j.HeldOutText, "`files` with separate text for the final "+
		"evaluation (default: a quarter of --text is held out)")
	f.StringVar(&j.Task, "task", j.Task, "`file` of multiple-choice questions to evaluate the final models on, as for eval --task")
	f.StringVar(&j.Imatrix, "imatrix", j.Imatrix, "use this llama.cpp importance matrix `file` (imatrix.gguf or "+
		".dat) instead of calibrating")
	vocabularyFlags(f, j)
	f.StringVar(&j.Space, "space", j.Space, "search space: quant (quantize), sparsity (prune weights), drop (remove "+
		"attention and MLP sub-blocks), width (remove or narrow them) or joint (remove and quantize); with no "+
		"runtime selected, an explicit --space quant searches the bit widths of --bits and writes no model file "+
		"(default: quant, over the quantization types of the --deployable runtime)")
	f.StringVar(&j.Deployable, "deployable", j.Deployable, "`runtime` that will load the result: gguf (llama.cpp), "+
		"mlx (Macs), vllm or transformers; sizes refer to that runtime's files (default: gguf; none if you give "+
		"--space, --bits, --group or --quant-method without a flag that implies a runtime, such as --size or --memory)")
	f.StringSliceVar(&j.Types, "types", j.Types, "quantization types that the search may use; if two have the same "+
		"size, the first is preferred. For gguf, give llama.cpp's types. For mlx, give dense or layouts from "+
		"2b-g128 to 8b-g32. For vllm and transformers, give dense, int8, smooth-int8, fp8 or layouts such as "+
		"4b-g64, and append +a8 for 8-bit activations; transformers also supports nf4 and fp4 (default "+
		strings.Join(jobs.DefaultTypes(jobs.DeployableGGUF), ",")+"; mlx: all layouts; vllm, transformers: "+strings.Join(jobs.DefaultTypes(jobs.DeployableVLLM), ",")+")")
	f.StringSliceVar(&j.Imports, "import", j.Imports, "names of banks created by bank import; the search may also choose their matrices")
	f.BoolVar(&j.ImportOnly, "import-only", j.ImportOnly, "choose only among the matrices of --import")
	f.StringVar(&j.Target, "target", j.Target, "compression target that the result must meet, such as size=90MB, "+
		"bpw=3, sparsity=50% or drop=0.25 (default: search the whole Pareto front, the best model at every size)")
	f.StringSliceVar(&j.Sizes, "write", j.Sizes, "`sizes` of the GGUF files or MLX models to write after searching "+
		"the whole Pareto front, such as 4.5GB,6GB")
	f.StringVar(&j.Memory, "memory", j.Memory, "fit the weights, KV cache and runtime buffers into GPU memory or "+
		"RAM of this `size`, such as 8GB, and choose the KV cache types too; with --deployable vllm, buffers are not counted")
	f.StringVar(&j.Context, "context", j.Context, "context length in `tokens` that --memory must allow for, such as "+
		"32k (default 8192, or the model's training context if that is shorter)")
	f.StringSliceVar(&j.CacheTypes, "cache-types", j.CacheTypes, "KV cache types that --memory may combine freely "+
		"for keys and values, such as f16,q8_0,q5_1,q4_0; on NVIDIA GPUs, most combinations are slower unless "+
		"llama.cpp is built with GGML_CUDA_FA_QUANTS=all (default f16, q8_0 or q4_0, the same for keys and "+
		"values; for vllm, f16 or fp8)")
	f.Float64Var(&j.Speed, "speed", j.Speed, "minimum generation speed of the GGUF file on --device, in tokens per second")
	f.StringVar(&j.Device, "device", j.Device, "`device` that will run the model: here (this machine), a file "+
		"written by bench --types --json on another machine, a CPU type and core count such as avx2:8 or "+
		"avx512:8, any (a typical CPU) or none (ignore speed). Without --speed, the fastest of equally good "+
		"configurations is chosen (default: any, or here with --speed)")
	f.StringVar(&j.Method, "method", j.Method, "search method: guided (uses gradients), evopress, nsga2, linas or "+
		"random; nsga2 and linas always search the whole Pareto front (default guided)")
	f.StringSliceVar(&j.Objectives, "objectives", j.Objectives, "metrics that decide which evaluated models are on "+
		"the Pareto front: bytes, macs (multiply-adds per token), prefill and decode (time per token, on --device "+
		"or for --space drop and width), kl, nll, error (on --task), or metrics of --fitness-command. The search "+
		"still optimizes --fitness, so to search by accuracy, add --fitness error (default: bytes and the "+
		"--fitness metric)")
	f.StringVar(&j.Fitness, "fitness", j.Fitness, "`metric` that the search optimizes: kl, nll (or perplexity), "+
		"error (on half of the --task questions), or a metric that --fitness-command prints, prefixed with max: "+
		"if higher is better; any metric other than kl selects an evolutionary search (default kl)")
	f.StringVar(&j.FitnessCommand, "fitness-command", j.FitnessCommand, "`command` that evaluates a candidate and "+
		"prints its metrics as JSON, such as './score.py {file} {part}'; {config}, {model} and {bank} are also "+
		"substituted. You can instead give a name that the workers define with --allow-command")
	durationVar(f, &j.FitnessLimit, "fitness-limit", "timeout for --fitness-command, after which the command is "+
		"killed and the candidate counts as failed (default: 10m)")
	f.StringVar(&j.SpeedCommand, "speed-command", j.SpeedCommand, "`command` that measures the prefill and decode "+
		"speed of the GGUF file {}, such as 'llama-bench -o json -m {}' (default: time the evaluator itself)")
	f.StringVar(&j.Schedule, "schedule", j.Schedule, "for evopress: published (the paper's algorithm and settings, "+
		"which take 26 to 184 million tokens) or scaled (a variant for small budgets that also exchanges levels "+
		"and merges candidates) (default scaled)")
	f.IntVar(&j.Generations, "generations", j.Generations, "for evopress, nsga2 and linas: maximum number of "+
		"generations (default: depends on --schedule and --budget)")
	f.IntVar(&j.Offspring, "offspring", j.Offspring, "for evopress: number of offspring per generation (default: depends on --schedule)")
	f.IntSliceVar(&j.Survivors, "survivors", j.Survivors, "for evopress: number of candidates that survive each "+
		"selection stage, such as 8,2,1 (default: depends on --schedule)")
	f.IntSliceVar(&j.StageTokens, "stage-tokens", j.StageTokens, "for evopress: number of tokens to evaluate a "+
		"candidate on in each selection stage, such as 2048,16384,65536 (default: depends on --schedule)")
	f.IntVar(&j.Mutations, "mutations", j.Mutations, "for evopress: maximum number of mutations (level switches) "+
		"per offspring (default: depends on --schedule)")
	f.IntVar(&j.Population, "population", j.Population, "for nsga2 and linas: number of candidates per generation "+
		"(default: depends on --budget)")
	durationVar(f, &j.Time, "time", "time to spend improving the initial file, such as 2h or 1d; the run refines it "+
		"on as much text as the time allows, and also searches if that is likely to help (default: search once "+
		"and refine on the calibration data if that pays)")
	f.StringVar(&j.Fold, "fold", j.Fold, "whether to fold scales into the normalization weights of a GGUF file: "+
		"auto does so where large activations would cost llama.cpp precision; use none if the file must work with "+
		"adapters trained for the original (default auto, or none with --rotate or --import)")
	f.BoolVar(&j.Rotate, "rotate", j.Rotate, "store matrices with a Hadamard rotation, which lowers the "+
		"quantization error (dense Llama and Qwen3 models only); the file needs llama.cpp 0.7.0 or later, and "+
		"older runtimes may generate nonsense")
	f.StringVar(&j.Refine, "refine", j.Refine, "number of `tokens` for refinement, which quantizes the selected "+
		"model again so that each matrix compensates for the errors before it: a number such as 64k (always "+
		"refines), auto (uses the calibration data, and stops if a trial on the first blocks predicts less than 8 % "+
		"lower KL divergence, unless --time is given) "+
		"or none (default auto, or none with --heal, with a method other "+
		"than guided, or without a target size)")
	tokensVar(f, &j.Budget, "budget", "total number of tokens that the search may evaluate candidates on, such as "+
		"2M (default: for guided, --calibration-tokens plus 48 windows, or unlimited with --time; for other "+
		"methods 1048576, or 524288 with the built-in model)")
	f.Uint64Var(&j.Seed, "seed", j.Seed, "random seed (default 0)")
	f.IntVar(&j.SeqLen, "seq-len", j.SeqLen, "length in tokens of the windows that the text is split into (default 512)")
	f.IntVar(&j.MaxWindows, "max-windows", j.MaxWindows, "maximum number of text windows to use (default: all)")
	tokensVar(f, &j.CalibrationTokens, "calibration-tokens", "maximum number of calibration tokens (default 16384; "+
		"32768 for the built-in model)")
	f.StringVar(&j.Calibrate, "calibrate", j.Calibrate, "activations to calibrate on: dense (from the original "+
		"model) or sequential (from the preceding layers after they are compressed) (default dense)")
	f.StringVar(&j.SparsityMethod, "sparsity-method", j.SparsityMethod, "pruning method for --space sparsity: "+
		"sparsegpt, wanda, lowrank (low-rank plus sparse) or magnitude (default sparsegpt)")
	f.Float64Var(&j.SparsityStep, "sparsity-step", j.SparsityStep, "step between sparsity levels; a value below 1 "+
		"is a fraction of a module's weights, and any other value is a number of weights (EvoPress's Δ) (default 0.125)")
	f.StringVar(&j.SparsityPattern, "sparsity-pattern", j.SparsityPattern, "prune each module to this `pattern` or "+
		"leave it dense; for example 2:4, or 2:4+gptq-4b-g128 to also quantize the remaining weights")
	f.StringVar(&j.QuantMethod, "quant-method", j.QuantMethod, "quantization method: cd (coordinate descent), gptq, "+
		"rtn (round to nearest), imatrix (only for gguf and mlx), or any method that bank levels lists "+
		"with a bit width (default cd)")
	f.IntSliceVar(&j.Widths, "widths", j.Widths, "numbers of channels that an MLP may be narrowed to in a width "+
		"search (default: a quarter, a half and three quarters of its channels)")
	f.IntSliceVar(&j.Groups, "groups", j.Groups, "numbers of KV heads that attention may be reduced to in a width "+
		"search (default: keep all heads)")
	f.IntVar(&j.Group, "group", j.Group, "quantization group size for --bits: the number of weights that share a scale (default 64)")
	f.IntSliceVar(&j.Bits, "bits", j.Bits, "bit widths that --space quant and joint may use without --deployable (default 2,3,4,5,6)")
	f.StringVar(&j.Numerics, "numerics", j.Numerics, "arithmetic to use: exact (float32, identical results on every "+
		"CPU) or fast (bfloat16 products, identical results on CPUs of the same kind) (default fast if the CPU "+
		"has bfloat16 instructions, otherwise exact)")
	f.StringVar(&j.Evaluator, "evaluator", j.Evaluator, evaluatorUsage+
		" (default: llama if the engine does not support the model, or if llama.cpp finds a GPU and a new run "+
		"writes GGUF files without --heal or --teacher; engine otherwise, and for the built-in model)")
	f.StringVar(&j.Heal, "heal", j.Heal, "models to heal (fine-tune after the search to recover quality): best (the "+
		"selected model), size=90MB (the best model within that size) or front (every model evaluated on "+
		"held-out text) (default: no healing)")
	f.StringVar(&j.HealMethod, "heal-method", j.HealMethod, "fine-tuning method for healing; see finetune --method "+
		"(default scales for --space quant and joint, or lora if you also give --heal-rank or --heal-density; "+
		"spiel-ag for other spaces)")
	f.IntVar(&j.HealRank, "heal-rank", j.HealRank, "rank of the low-rank update for healing (default 1 for lora)")
	f.Float64Var(&j.HealDensity, "heal-density", j.HealDensity, "`fraction` of the model's parameters that healing "+
		"trains (default 0.02, but lora uses --heal-rank)")
	f.Float64Var(&j.HealLearningRate, "heal-learning-rate", j.HealLearningRate, "peak learning rate for healing "+
		"(default: depends on the method and the model size)")
	f.IntVar(&j.HealSteps, "heal-steps", j.HealSteps, "number of training steps per healed model, each on about "+
		"4096 tokens (default 73, about 300,000 tokens)")
	f.IntVar(&j.Workers, "workers", j.Workers, "number of candidates to evaluate in parallel in this process; does "+
		"not affect results (default 1)")
	f.StringVar(&j.Bank, "bank", j.Bank, "`directory` for banks, which cache compressed matrices and their "+
		"estimated KL costs for later runs (default: banks/ in the data directory)")
	f.StringVar(&j.Name, "name", j.Name, "`name` of the run (default: derived from the model and the search space)")
	fractions(f, "sparsity-step", "heal-density")
}
