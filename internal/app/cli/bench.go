package cli

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/klauspost/cpuid/v2"
	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// benchOptions are the flags of bench.
type benchOptions struct {
	model, text                string
	seqLen, windows, offspring int
	seconds                    float64
	threads                    int
}

// time returns the minimum duration of a measurement.
func (o benchOptions) time() time.Duration { return time.Duration(o.seconds * float64(time.Second)) }

func (s *session) benchCommand() *cobra.Command {
	o := benchOptions{threads: runtime.GOMAXPROCS(0)}
	var types bool
	var threads int
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure how fast this machine evaluates a model",
		Long: `Bench measures the speed of this machine, with both exact and fast numerics. It reports:

  - the CPU's peak multiply-add rate, and how much of it the model's matrix multiplications reach
  - tokens per second when evaluating the original model, one candidate with its KL divergence, several
    candidates without any cache, and a batch of candidates that share a parent
  - memory use

It also lists the llama.cpp installations that it finds, their devices, and how fast each device evaluates
the model. If the built-in engine does not support the model, only this list is printed.

With --types, bench instead measures llama.cpp's generation and prompt processing speed for each
quantization type, using the matrix shapes of --model or of a typical model. run --speed relies on these
measurements. To optimize a model for another machine, run bench --types --json there, save the output in a
file, and pass that file to run --device.`,
		Args: exactArgs(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case cmd.Flags().Changed("threads") && (threads < 1 || !types):
				return fault.BadSetting("threads", "%d, want at least 1; this flag also needs --types", threads)
			case types && cmd.Flags().Changed("model"):
				return s.benchTypes(cmd.Context(), o.model, threads)
			case types:
				return s.benchTypes(cmd.Context(), "", threads)
			}
			return s.bench(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.model, "model", jobs.Builtin, modelUsage)
	f.BoolVar(&types, "types", false, "measure llama.cpp's speed for each quantization type")
	f.IntVar(&threads, "threads", 0, "number of llama.cpp threads for --types (default: one per core, as in llama.cpp)")
	f.StringVar(&o.text, "text", "", "`file` with the evaluation text (default: the text of the built-in model)")
	f.IntVar(&o.seqLen, "seq-len", 512, "length in tokens of the windows that the text is split into")
	f.IntVar(&o.windows, "windows", 4, "number of text windows to evaluate each candidate on")
	f.IntVar(&o.offspring, "offspring", 16, "number of candidates to evaluate in one batch")
	f.Float64Var(&o.seconds, "seconds", 1, "minimum duration of each measurement in seconds")
	memoryFlags(f, &s.resolver.Cache)
	s.llamaFlag(f)
	cmd.AddCommand(s.benchSearchCommand())
	return cmd
}

// benchReport is the result of bench.
type benchReport struct {
	CPU       string          `json:"cpu"`
	Kernel    string          `json:"kernel"`
	Threads   int             `json:"threads"`
	Model     string          `json:"model"`
	SeqLen    int             `json:"seq_len"`
	Windows   int             `json:"windows"`
	Offspring int             `json:"offspring"`
	Numerics  []benchNumerics `json:"numerics"`
	PeakRSS   int64           `json:"peak_rss_bytes"`
	Llama     []benchLibrary  `json:"llama_cpp,omitempty"`
	NoLlama   string          `json:"llama_cpp_error,omitempty"` // why there is none
}

// benchNumerics holds the measurements in one kind of numerics. Token rates are for all threads
// together.
type benchNumerics struct {
	Numerics string         `json:"numerics"`
	PeakOne  float64        `json:"peak_gflops_one_thread"`
	PeakAll  float64        `json:"peak_gflops_all_threads"`
	Products []benchProduct `json:"products"`
	NLL      float64        `json:"nll_tokens_per_s"`
	KL       float64        `json:"kl_tokens_per_s"`
	Alone    float64        `json:"alone_tokens_per_s"`
	Shared   float64        `json:"shared_tokens_per_s"`
	Unit     string         `json:"decoded_unit"`
	Level    string         `json:"decoded_level"`
	Decode   float64        `json:"decode_seconds"`
	Resident int64          `json:"uncached_rss_bytes,omitempty"`
}

func (s *session) bench(ctx context.Context, o benchOptions) error {
	switch {
	case o.seqLen < 2:
		return fault.BadSetting("seq-len", "%d, want at least 2", o.seqLen)
	case o.windows < 1:
		return fault.BadSetting("windows", "%d, want at least 1", o.windows)
	case o.offspring < 1:
		return fault.BadSetting("offspring", "%d, want at least 1", o.offspring)
	case !(o.seconds > 0 && o.seconds <= 3600):
		return fault.BadSetting("seconds", "%v, want more than 0 and at most 3600", o.seconds)
	}
	if _, err := os.Stat(o.text); o.text != "" && err != nil {
		return fault.BadSetting("text", "%w", err)
	}
	name, path, err := s.resolver.FetchModel(ctx, o.model)
	if err != nil {
		return err
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return err
	}
	defer func() { _ = ck.Close() }()

	p := s.NewProgress()
	defer p.Close()
	r := benchReport{CPU: cpuid.CPU.BrandName, Kernel: kernel.Active(), Threads: o.threads, Model: name, SeqLen: o.seqLen, Offspring: o.offspring}
	if evaluator.InEngine(ck.Config()) {
		if err := s.benchEngine(ctx, ck.Config(), path, o, p, &r); err != nil {
			return err
		}
	}
	r.Llama, err = s.benchLlama(ctx, ck, o, func(note string) { p.Report("llama.cpp", "devices", 0, 0, note) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		r.NoLlama = ui.OneLine(err)
	}
	p.Finish("llama.cpp", "")
	p.Close()
	if s.JSON {
		return s.PrintJSON(r)
	}
	if len(r.Numerics) > 0 {
		s.printBench(r)
	}
	s.printLlama(r.Llama, r.NoLlama)
	return nil
}

// benchEngine measures the engine and its kernels.
func (s *session) benchEngine(ctx context.Context, config model.Config, path string, o benchOptions, p *ui.Progress, r *benchReport) error {
	in := speed.BenchInput{Model: path, Text: o.text, SeqLen: o.seqLen, Windows: o.windows, Offspring: o.offspring, Time: o.time(), Resident: residentMemory}
	speeds, err := speed.Bench(ctx, in, evaluator.Options{Threads: o.threads, Cache: s.resolver.Cache.Size()}, p.Reporter("evaluation"))
	if err != nil {
		return err
	}
	p.Finish("evaluation", "")
	r.PeakRSS = peakRSS()
	for i, v := range speeds {
		done, total := int64(i), int64(len(speeds))
		n, err := kernels(ctx, config, v.Numerics, o, func(note string) { p.Report("kernels", "numerics", done, total, note) })
		if err != nil {
			return err
		}
		n.NLL, n.KL, n.Alone, n.Shared = v.NLL, v.KL, v.Alone, v.Shared
		n.Unit, n.Level, n.Decode, n.Resident = v.Unit, v.Level, v.Decode.Seconds(), v.Resident
		r.Windows, r.Numerics = v.Windows, append(r.Numerics, n)
	}
	p.Finish("kernels", "")
	return nil
}

// printBench prints the report as tables.
func (s *session) printBench(r benchReport) {
	s.Printf("%s, %s kernels, threads: %d\n\n", r.CPU, r.Kernel, r.Threads)
	heads := []string{"GFLOP/S", "MODULES", "M,N,K", ">1 THREAD", ">OF PEAK"}
	if r.Threads > 1 {
		heads = append(heads, fmt.Sprintf(">%d THREADS", r.Threads), ">OF PEAK")
	}
	var rows [][]string
	for _, n := range r.Numerics {
		peak := []string{n.Numerics, "peak", "registers", fmt.Sprintf("%.1f", n.PeakOne), "", fmt.Sprintf("%.1f", n.PeakAll), ""}
		rows = append(rows, peak[:len(heads)])
		for _, p := range n.Products {
			row := []string{n.Numerics, strings.Join(p.Modules, ","), fmt.Sprintf("%d,%d,%d", p.M, p.N, p.K),
				fmt.Sprintf("%.1f", p.One.GFLOPS), percent(p.One.Share), fmt.Sprintf("%.1f", p.All.GFLOPS), percent(p.All.Share)}
			rows = append(rows, row[:len(heads)])
		}
	}
	ui.Table(s.Stdout, heads, rows)
	s.Printf("\n%s, candidates scored on %d tokens in windows of %d\n\n", r.Model, r.Windows*r.SeqLen, r.SeqLen)
	heads, rows = []string{"TOKENS/S"}, nil
	for _, n := range r.Numerics {
		heads = append(heads, ">"+strings.ToUpper(n.Numerics))
	}
	add := func(name string, cell func(benchNumerics) string) {
		row := []string{name}
		for _, n := range r.Numerics {
			row = append(row, cell(n))
		}
		rows = append(rows, row)
	}
	first := r.Numerics[0]
	add("dense model, NLL", func(n benchNumerics) string { return fmt.Sprintf("%.0f", n.NLL) })
	add("one candidate, NLL and KL", func(n benchNumerics) string { return fmt.Sprintf("%.0f", n.KL) })
	add("candidates one by one, no cache", func(n benchNumerics) string { return fmt.Sprintf("%.0f", n.Alone) })
	add(fmt.Sprintf("%d offspring together", r.Offspring), func(n benchNumerics) string { return fmt.Sprintf("%.0f", n.Shared) })
	if first.Resident > 0 { // not every system says it
		add("resident memory without cache", func(n benchNumerics) string { return ui.Megabytes(n.Resident) })
	}
	add(fmt.Sprintf("decoding %s of a %s", first.Level, role(first.Unit)), func(n benchNumerics) string { return fmt.Sprintf("%.2f ms", 1e3*n.Decode) })
	ui.Table(s.Stdout, heads, rows)
	s.Printf("peak memory of the benchmark: %s\n", ui.Megabytes(r.PeakRSS))
}

// residentMemory returns the resident memory of this process in bytes, or 0 if the system does not
// report it.
func residentMemory() int64 {
	var size, pages int64
	data, _ := os.ReadFile("/proc/self/statm") // in pages: size, resident, …
	_, _ = fmt.Sscan(string(data), &size, &pages)
	return pages * int64(os.Getpagesize())
}

// percent formats a fraction as a percentage.
func percent(x float64) string { return fmt.Sprintf("%.0f %%", 100*x) }

// role returns the last part of a module's name.
func role(unit string) string { return unit[strings.LastIndexByte(unit, '.')+1:] }
