package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) exportCommand() *cobra.Command {
	in, split, card, importance := evalworker.ExportInput{}, "", "", ""
	var vocabulary jobs.Run
	cmd := &cobra.Command{
		Use:   "export (RUN [POINT] | MODEL [--config FILE])",
		Short: "Write a compressed model as a GGUF file, Hugging Face checkpoint or MLX model",
		Long: `Export writes a compressed model. Give either a run and a point (one model on the run's Pareto front), or a
model and a configuration file as for eval. POINT is an ID from paretopress front, a prefix of an ID, "best"
for the run's selected model (the default), or a size such as "size=90MB" for the best model within that
size.

Export verifies its output by loading and evaluating it, and removes it only if it is broken. If the output
has the right weights but predicts differently, it is kept with a warning. Export also writes a model card.

--format gguf writes a file for llama.cpp. Levels (ways to compress a matrix) that have no GGUF quantization
type are rejected, unless you add --simulated to store them in 16 bits.

--format hf writes a Hugging Face checkpoint for transformers or, with --runtime vllm, for vLLM. 4-bit and
8-bit levels are packed in the compressed-tensors or bitsandbytes format. All other levels are stored in 16
bits.

--format mlx writes an MLX model for mlx-lm and LM Studio on a Mac. It needs levels such as cd-4b-g64-bf16.

--format recipe and --format evopress write only the configuration, without weights, for llm-compressor and
EvoPress respectively.

If a quantized model was fine-tuned with LoRA (by finetune --method lora or run --heal), the changes are
written as a separate adapter: OUT-lora.gguf for llama.cpp's --lora, or adapter/ inside the checkpoint for
PEFT and vLLM.

--experts 96 prunes a mixture-of-experts (MoE) model to 96 experts per layer. The output works as the input
of any other command. To measure the quality loss, use eval FILE --teacher ORIGINAL.

--imatrix writes an importance matrix for llama-quantize instead of a model. It is computed from --text or
from the run's calibration data.`,
		Args: runAndPoint,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if in.NoCard = card == "none"; card != "" && !in.NoCard {
				return fault.BadSetting("card", "%q is not allowed; the only value is none", card)
			}
			if split != "" {
				if in.Split, err = jobs.ParseSize(split); err != nil {
					return fault.BadSetting("split", "%w", err)
				}
			}
			if s.launcher.Brought.File != "" && !vocabulary.PrunesVocabulary() {
				return s.exportBrought(in)
			}
			if args, err = s.subject(cmd, args, &in.Model); err != nil {
				return err
			}
			if importance != "" {
				return s.exportImportance(cmd, args, importance, in)
			}
			if anyChanged(cmd.Flags(), "experts", "importance-from") {
				if err := checkExperts(cmd, args, &in); err != nil {
					return err
				}
			}
			switch {
			case len(args) > 0:
				if in.Folder, err = s.pointOf(cmd, args, "languages", "vocabulary-from"); err != nil {
					return err
				}
				in.Point, in.Model = args[1], ""
				return s.launcher.WithLevels(cmd.Context(), in.Folder, in.Point, func() error { return s.export(cmd.Context(), in, vocabulary) })
			case in.Model == "":
				return fault.Usage("nothing to export: give a run, or a model with --model")
			}
			in.Model = s.modelFor(in.Model, in.Delta)
			in.Config, in.Bank = s.configFor(in.Config, in.Delta), s.resolver.FindBank(in.Bank)
			return s.launcher.WithBank(cmd.Context(), in.Bank, in.Config, func() error {
				return s.export(cmd.Context(), in, vocabulary)
			})
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.Model, "model", "", modelUsage)
	f.StringVar(&in.Config, "config", "", "configuration `file` with one \"module: level\" line for each module to "+
		"compress (default: leave the model unchanged)")
	f.StringVar(&in.Bank, "bank", "", "`bank` that holds the calibrated or imported levels of --config, given as a "+
		"directory or as a name from bank ls")
	f.StringVar(&in.Delta, "delta", "", "delta `file` written by finetune, to merge into the model; for a quantized "+
		"model, a LoRA delta is written as an adapter, or --simulated merges the delta and stores the result in 16 bits")
	f.StringVar(&in.Format, "format", "", "output format: gguf, hf (Hugging Face checkpoint), mlx (MLX model), "+
		"recipe (for llm-compressor) or evopress (EvoPress configuration) (default: the format of the run's "+
		"--deployable, otherwise gguf)")
	f.StringVar(&in.Out, "out", "", "`path` of the file or directory to write; if it is an existing directory or "+
		"ends with a slash, a single-file format is written inside it (required, except with --imatrix)")
	f.BoolVar(&in.Force, "force", false, "overwrite --out; in a directory, only the files of an earlier export "+
		"are replaced; what an unfinished job needs is never replaced")
	f.StringVar(&in.Runtime, "runtime", "", "runtime that will load a --format hf checkpoint: transformers or vllm "+
		"(default: the run's --deployable, otherwise transformers)")
	f.BoolVar(&in.Activations, "quantize-activations", false, "have the runtime also quantize the activations of "+
		"int8 and fp8 modules to 8 bits (W8A8); this is faster, but its quality has not been evaluated; levels "+
		"with +a8 do not need this flag")
	f.StringVar(&in.Cache, "cache-type", "", "KV cache `type` for vLLM: f16, or fp8, which adds calibrated scales "+
		"to the checkpoint (default: the type that run --memory chose, otherwise f16)")
	f.StringVar(&in.Dense, "dense", "", "`type` of the uncompressed matrices: f16 or bf16 (default: whichever "+
		"represents their values exactly)")
	f.BoolVar(&in.Simulated, "simulated", false, "if the format does not support a level, store its weights in 16 bits instead of failing")
	f.StringVar(&in.TensorTypes, "tensor-types", "", "also write a `file` for llama-quantize --tensor-type-file "+
		"that assigns the same quantization type to each tensor")
	f.StringVar(&importance, "imatrix", "", "write an importance matrix to this `file` instead of writing a model; "+
		"the format is GGUF, or llama.cpp's older format if the name ends in .dat")
	f.IntVar(&in.Experts, "experts", 0, "number of experts to keep in each layer of an MoE model; experts are "+
		"ranked by their contribution on --text or by --importance-from, and all other tensors are copied "+
		"(default: all)")
	f.StringVar(&in.Imatrix, "importance-from", "", "importance matrix `file` in GGUF format that ranks the experts for --experts")
	vocabularyFlags(f, &vocabulary)
	f.StringVar(&split, "split", "", "split a GGUF file into parts of at most this `size`, such as 4GB; give "+
		"llama.cpp the first part (default: do not split)")
	f.StringVar(&card, "card", "", "set to none to skip the model card (default: write it next to the file, or as "+
		"README.md in the directory)")
	f.StringVar(&in.Text, "text", "", "`files` with the text for verifying the output, or with calibration data for "+
		"--imatrix and --experts (default: for verifying, the run's held-out text or the text of the built-in model)")
	f.IntVar(&in.SeqLen, "seq-len", 512, "maximum length of a text window in tokens; a run uses its own window length")
	f.IntVar(&in.MaxWindows, "max-seqs", 4, "number of text windows to verify the output on; if you do not set it, "+
		"--experts calibrates on 32 windows and --imatrix on 128")
	f.StringVar(&in.Numerics, "numerics", jobs.NumericsExact, "arithmetic for verifying the output: exact (float32) "+
		"or fast (bfloat16 products)")
	s.limitFlags(f)
	s.llamaFlag(f)
	return cmd
}

// extensions are the endings of exported files by their format.
var extensions = map[string]string{evalworker.FormatGGUF: ".gguf", evalworker.FormatRecipe: ".yaml", evalworker.FormatEvoPress: ".txt"}

// export writes a model. If vocabulary only names a model, in.Model is a pruned version of that
// one.
func (s *session) export(ctx context.Context, in evalworker.ExportInput, vocabulary jobs.Run) error {
	model, what := jobs.Run{Model: in.Model}.ModelName(), ""
	if in.Config != "" {
		what = strings.TrimSuffix(filepath.Base(in.Config), filepath.Ext(in.Config))
	}
	if in.Experts != 0 {
		what = fmt.Sprintf("%d-experts", in.Experts)
	}
	if in.Folder != "" {
		job, err := jobs.ReadRun(in.Folder)
		if err != nil {
			return err
		}
		model, what = job.ModelName(), in.Point
		if in.Format = cmp.Or(in.Format, job.Runtime().Format); in.Format == evalworker.FormatHuggingFace && in.Format == job.Runtime().Format {
			in.Runtime = cmp.Or(in.Runtime, job.Deployable)
		}
	}
	in.Format = cmp.Or(in.Format, evalworker.FormatGGUF)
	suffix := strings.ToLower(filepath.Ext(in.Out))
	switch {
	case in.Out == "":
		return fault.BadSetting("out", "no path given")
	case in.IsFolder() && (suffix == ".gguf" || suffix == ".safetensors"):
		return fault.BadSetting("out", "--format %s writes a directory, but %s looks like a file name", in.Format, in.Out)
	case in.Format == evalworker.FormatGGUF && suffix == ".safetensors":
		return fault.BadSetting("out", "%s is not the name of a GGUF file; for a checkpoint with safetensors files, use --format hf", in.Out)
	case in.TensorTypes != "" && filepath.Clean(in.TensorTypes) == filepath.Clean(in.Out):
		return fault.Usage("--tensor-types and --out name the same file, %s", in.Out)
	case extensions[in.Format] == "" && !in.IsFolder():
		return fault.BadSetting("format", "%q is not gguf, hf, mlx, recipe or evopress", in.Format)
	case in.TensorTypes != "" && in.Format != evalworker.FormatGGUF:
		return fault.Usage("--tensor-types needs --format gguf")
	case in.Split != 0 && in.Format != evalworker.FormatGGUF:
		return fault.Usage("--split needs --format gguf")
	case in.Runtime != "" && in.Format != evalworker.FormatHuggingFace:
		return fault.Usage("--runtime needs --format hf")
	case in.Activations && in.Format != evalworker.FormatHuggingFace:
		return fault.Usage("--quantize-activations needs --format hf")
	case in.Cache != "" && in.Cache != "f16" && in.Cache != level.CacheFP8:
		return fault.BadSetting("cache-type", "%q is neither f16 nor %s", in.Cache, level.CacheFP8)
	case in.Cache == level.CacheFP8 && in.Runtime != jobs.DeployableVLLM:
		return fault.BadSetting("cache-type", "%s needs --format hf --runtime vllm; with llama.cpp, set the KV cache "+
			"type when you start the server (-ctk, -ctv)", in.Cache)
	case in.Dense != "" && in.Dense != "f16" && in.Dense != "bf16":
		return fault.BadSetting("dense", "%q is neither f16 nor bf16", in.Dense)
	case in.MaxWindows < 1:
		return fault.BadSetting("max-seqs", "%d, want at least 1 window", in.MaxWindows)
	}
	if err := resolve.CheckScoring(score.Input{Text: in.Text, Config: in.Config, Bank: in.Bank, Numerics: in.Numerics, SeqLen: in.SeqLen}); err != nil {
		return err
	}
	if vocabulary.PrunesVocabulary() {
		return s.exportPruned(ctx, in, vocabulary)
	}
	source := vocabulary.Model // that a pruned export is compared with
	if in.Experts != 0 {
		source = in.Model
	}
	if extension, ok := extensions[in.Format]; ok {
		in.Out = fileIn(in.Out, exportName(model, what)+extension)
	}
	if err := s.checkForced(in.Force, in.Out, in.TensorTypes); err != nil {
		return err
	}
	words := []string{"paretopress"}
	for _, word := range s.Args {
		words = append(words, jobs.ShellWord(word))
	}
	in.Command = strings.Join(words, " ")
	if in.Model != "" {
		var err error
		if in.Model, _, err = s.resolver.FetchModel(ctx, in.Model); err != nil {
			return err
		}
	}
	if source != "" {
		in.KeepQuantized = true
		s.warnOfDecoding(ctx, source, in)
	}
	w := s.launcher.Workbench()
	defer func() { _ = w.Close() }()
	p := s.NewProgress()
	task := "" // in progress
	res, err := w.Export(ctx, in, func(now payload.Progress) {
		if task != now.Note && task != "" {
			p.Finish(task, "")
		}
		task = now.Note
		p.Report(task, now.Unit, now.Done, now.Total, "")
	})
	if err == nil {
		p.Finish(task, "")
	}
	p.Close()
	if err != nil {
		return err
	}
	res.Notes = append(res.Notes, vocab.RecordAt(res.Path).Notes()...)
	out := exportReport{ExportResult: res}
	weightless := res.Format == evalworker.FormatRecipe || res.Format == evalworker.FormatEvoPress
	if source != "" && !weightless {
		if out.Saving, err = s.savingOf(ctx, source, res.Path); err != nil {
			return err
		}
	}
	if s.JSON {
		return s.PrintJSON(out)
	}
	s.Printf("path    %s\n", res.Path)
	if weightless {
		return nil
	}
	s.Printf("size    %s, %d bytes\n", ui.Megabytes(res.Bytes), res.Bytes)
	if out.Saving != nil {
		s.Printf("saves   %s\n", out.Saving)
	}
	if c := res.NLLCheck; c != nil && c.Warning != "" {
		s.Printf("warning %s\n", c.Warning)
	} else if c != nil {
		s.Printf("check   NLL %.6f, expected %.6f, in nats per token over %d tokens: passed\n", c.Exported, c.Evaluated, c.Tokens)
	}
	s.printer.PrintTrial(res.Trial)
	if res.Card != "" {
		s.Printf("card    %s\n", res.Card)
	}
	if n := len(res.Parts); n > 0 {
		s.Printf("parts   %d files, the last is %s\n", n, filepath.Base(res.Parts[n-1]))
	}
	if res.Format == jobs.DeployableMLX {
		s.Printf("start   %s\n", start.Model{Path: res.Path}.Server(res.Format))
	}
	if res.Adapter != "" {
		runtime := jobs.DeployableGGUF
		if res.Format == evalworker.FormatHuggingFace {
			runtime = cmp.Or(in.Runtime, jobs.DeployableTransformers)
		}
		s.Printf("adapter %s, %d bytes\n", res.Adapter, res.AdapterBytes)
		s.Printf("start   %s\n", start.Model{Path: res.Path, Adapter: res.Adapter}.Server(runtime))
	}
	for _, note := range res.Notes {
		s.Printf("note    %s\n", note)
	}
	return nil
}
