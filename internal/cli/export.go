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
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/start"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) exportCommand() *cobra.Command {
	in, split, card, importance := evalworker.ExportInput{}, "", "", ""
	cmd := &cobra.Command{
		Use:   "export (RUN [POINT] | MODEL [--config FILE])",
		Short: "Write a point of a run, or a configuration of a model, as a file that runtimes load",
		Long: `Export writes a compressed model: a point of a run or a model with a file of levels, as eval takes it. A point
is given by its id or the beginning of that, as "best", the search's answer, or as "size=90MB", the best one of
at most that size. The file is read back and scored; one that differs from the candidate is removed. A model
card is written next to it.

--format gguf is for llama.cpp. It refuses levels that no ggml type stores, unless --simulated writes them in
16 bits.

--format hf writes a folder for Hugging Face transformers and, with --runtime vllm, for vLLM. Levels of 4 and 8
bits are packed by compressed-tensors or bitsandbytes, and all others are written in 16 bits.

--format mlx writes a folder for mlx-lm and LM Studio on a Mac, of levels such as cd-4b-g64-bf16.

Low-rank fine-tuning of quantized levels (finetune --method lora, healed points) becomes an adapter:
OUT-lora.gguf for llama.cpp's --lora, or adapter/ in the folder for PEFT and vLLM.

--format recipe and evopress write lists of levels without weights, for llm-compressor and EvoPress.

--experts 96 writes a mixture of experts with 96 of them in each block. Other commands take the file like any
model: eval FILE --teacher ORIGINAL measures what the missing ones cost.

--imatrix writes an importance file for llama-quantize instead of a model, from --text or from what a run
calibrated on.`,
		Args: runAndPoint,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if in.NoCard = card == "none"; card != "" && !in.NoCard {
				return fault.BadSetting("card", "%q is not none", card)
			}
			if split != "" {
				if in.Split, err = jobs.ParseSize(split); err != nil {
					return fault.BadSetting("split", "%w", err)
				}
			}
			if s.launcher.Brought.File != "" {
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
				if in.Folder, err = s.pointOf(cmd, args); err != nil {
					return err
				}
				in.Point, in.Model = args[1], ""
				return s.launcher.WithLevels(cmd.Context(), in.Folder, in.Point, func() error { return s.export(cmd.Context(), in) })
			case in.Model == "":
				return fault.Usage("nothing to export: give a run and a point of it, or --model")
			}
			return s.export(cmd.Context(), in)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.Model, "model", "", modelUsage)
	f.StringVar(&in.Config, "config", "", "file of levels (default: the model as it is)")
	f.StringVar(&in.Bank, "bank", "", "bank with the levels that need calibration or were imported: its folder, or its name in bank ls")
	f.StringVar(&in.Delta, "delta", "", "delta of a fine-tuning to merge into these levels; for quantized ones it becomes an adapter (--method lora only), or with --simulated all is written in 16 bits")
	f.StringVar(&in.Format, "format", "", "gguf; hf: a Hugging Face folder; mlx: a folder for MLX; recipe: for llm-compressor; evopress: EvoPress's file of levels or drops (default: what the run is deployable to, gguf)")
	f.StringVar(&in.Out, "out", "", "file or folder to write; a file comes into a folder that exists, or whose name ends with a slash")
	f.BoolVar(&in.Force, "force", false, "replace an existing --out; in a folder, what an export wrote there, and no other files")
	f.StringVar(&in.Runtime, "runtime", "", "transformers or vllm: what a folder of --format hf is for (default: what the run is deployable to, transformers)")
	f.BoolVar(&in.Activations, "quantize-activations", false, "let the runtime round the inputs of modules of 8 bits without groups (int8, fp8) to 8 bits too (W8A8), which is faster but was not evaluated; levels with +a8 say it themselves")
	f.StringVar(&in.Cache, "cache-type", "", "f16 or fp8: type in which vLLM keeps the context of a folder; fp8 adds calibrated scales (default: what run --memory has chosen, f16)")
	f.StringVar(&in.Dense, "dense", "", "f16 or bf16: type of matrices without a level (default: the one that represents their values exactly)")
	f.BoolVar(&in.Simulated, "simulated", false, "write levels that the format cannot store in 16 bits, instead of refusing them")
	f.StringVar(&in.TensorTypes, "tensor-types", "", "file to write for llama-quantize --tensor-type-file, which gives the same tensors the same types")
	f.StringVar(&importance, "imatrix", "", "importance file to write instead of a model, in GGUF's form or, with the ending .dat, in llama.cpp's older one")
	f.IntVar(&in.Experts, "experts", 0, "experts that each block of a mixture keeps: those that add the most to its output on --text, or by --importance-from (all else is copied)")
	f.StringVar(&in.Imatrix, "importance-from", "", "importance file of llama.cpp, in GGUF's form, that says which --experts to keep")
	f.StringVar(&split, "split", "", "largest size of a file, such as 4GB: a larger model is written as several, which llama.cpp loads from the first (gguf only)")
	f.StringVar(&card, "card", "", "none: write no model card (default: one beside the file, or the README.md of the folder)")
	f.StringVar(&in.Text, "text", "", "text file for the comparison, as eval takes it (default: the held-out text of the run, or the builtin model's)")
	f.IntVar(&in.SeqLen, "seq-len", 512, "at most so many tokens per window of the comparison; a run has its own")
	f.IntVar(&in.MaxWindows, "max-seqs", 4, "windows of the comparison")
	f.StringVar(&in.Numerics, "numerics", jobs.NumericsExact, "numerics of the comparison: exact or fast")
	s.limitFlags(f)
	s.llamaFlag(f)
	return cmd
}

// extensions are the endings of exported files by their format.
var extensions = map[string]string{evalworker.FormatGGUF: ".gguf", evalworker.FormatRecipe: ".yaml", evalworker.FormatEvoPress: ".txt"}

func (s *session) export(ctx context.Context, in evalworker.ExportInput) error {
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
		return fault.BadSetting("out", "--format %s writes a folder, %s is the name of a file", in.Format, in.Out)
	case in.Format == evalworker.FormatGGUF && suffix == ".safetensors":
		return fault.BadSetting("out", "%s is not the name of a GGUF file; --format hf writes a folder with safetensors", in.Out)
	case in.TensorTypes != "" && filepath.Clean(in.TensorTypes) == filepath.Clean(in.Out):
		return fault.Usage("--tensor-types and --out are one file, %s", in.Out)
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
		return fault.BadSetting("cache-type", "%s is for --format hf --runtime vllm; llama.cpp's types are flags of its server", in.Cache)
	case in.Dense != "" && in.Dense != "f16" && in.Dense != "bf16":
		return fault.BadSetting("dense", "%q is neither f16 nor bf16", in.Dense)
	case in.MaxWindows < 1:
		return fault.BadSetting("max-seqs", "%d, want at least 1 window", in.MaxWindows)
	}
	if err := resolve.CheckScoring(score.Input{Text: in.Text, Config: in.Config, Bank: in.Bank, Numerics: in.Numerics, SeqLen: in.SeqLen}); err != nil {
		return err
	}
	in.Bank = s.resolver.FindBank(in.Bank)
	if extension, ok := extensions[in.Format]; ok {
		in.Out = fileIn(in.Out, exportName(model, what)+extension)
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
	w := s.launcher.Workbench()
	defer w.Close()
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
	if s.JSON {
		return s.PrintJSON(res)
	}
	s.Printf("path    %s\n", res.Path)
	if res.Format == evalworker.FormatRecipe || res.Format == evalworker.FormatEvoPress { // no weights
		return nil
	}
	s.Printf("size    %s, %d bytes\n", ui.Megabytes(res.Bytes), res.Bytes)
	if c := res.NLLCheck; c != nil {
		s.Printf("check   NLL %.6f, the candidate's %.6f, nats per token over %d tokens\n", c.Exported, c.Evaluated, c.Tokens)
	}
	s.printer.PrintTrial(res.Trial)
	if res.Card != "" {
		s.Printf("card    %s\n", res.Card)
	}
	if n := len(res.Parts); n > 0 {
		s.Printf("parts   %d files, to %s\n", n, filepath.Base(res.Parts[n-1]))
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
