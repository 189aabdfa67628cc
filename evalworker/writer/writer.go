package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Formats of exported models.
const (
	FormatGGUF        = "gguf"
	FormatHuggingFace = "hf"
	FormatMLX         = export.FormatMLX
)

// Input says what to export, a point of a run or a model with a file of levels, and in which
// form.
type Input struct {
	Folder string // run folder; empty: Model, Config and Bank are used
	Point  string // id of a point or baseline of the run's front, a unique prefix of one, or "best", see [evalworker.Front.Find]
	Model  string // as for a job
	Config string // file of levels; empty: the dense model
	Bank   string // folder of a bank, for levels that need calibration
	Delta  string // file of a fine-tuning delta for these levels; empty: the delta of a healed point, or none

	Format      string // gguf, hf, mlx, recipe or evopress
	Out         string // file or folder to write
	Force       bool   // replace existing files; in a folder, those that an export wrote
	Dense       string // see [export.GGUFOptions]
	Simulated   bool   // store levels that the format lacks as 16-bit weights; in a Hugging Face folder, all levels
	Runtime     string // runtime of a Hugging Face folder: transformers or vllm; empty: transformers
	Activations bool   // see [export.HFOptions]
	Cache       string // in which the runtime of a Hugging Face folder stores keys and values: f16 or fp8; empty: as the run has chosen, or f16
	TensorTypes string // file of tensor types to write for llama-quantize; empty: none
	Split       int64  // see [export.GGUFOptions]
	Within      int64  // see [export.GGUFOptions]

	// KeepQuantized copies the tensors of a quantized checkpoint instead of decoding them, if no
	// other setting changes them: see [Input.KeepsQuantized].
	KeepQuantized bool

	// Experts is the number of experts that each block of a mixture keeps, see [WriteExperts]; 0:
	// all. They are chosen by Imatrix, an importance file of llama.cpp, or else by Text.
	Experts int
	Imatrix string

	Text       string // for the comparison; empty: the run's, or the builtin model's text
	SeqLen     int    // tokens per window, limited to the model's context; ignored for a run, which has its own
	MaxWindows int    // maximum number of windows to compare on
	Numerics   string // exact or fast; empty: exact
	Command    string // for the model card
	NoCard     bool   // write no model card
	// Origin, if not nil, replaces what the model says of itself in the card, and Note is added
	// there.
	Origin *export.Origin
	Note   string

	OfRun bool // Out is a file of the run's own, whatever is beside it

	// Options have the runtime that tries a file which is written without a [Subject]; nil: none.
	Options *evaluator.Options
}

// Result describes an export.
type Result struct {
	Path     string    `json:"path"`                // of several files the first, which runtimes are given
	Parts    []string  `json:"parts,omitempty"`     // all files of a GGUF model that was split
	Bytes    int64     `json:"bytes"`               // without the adapter
	SHA256   string    `json:"sha256,omitempty"`    // in hexadecimal, only for a GGUF model in one file
	NLLCheck *NLLCheck `json:"nll_check,omitempty"` // nil if no weights were written
	Trial    *Trial    `json:"trial,omitempty"`     // of a GGUF file in llama.cpp
	Format   string    `json:"format"`
	Card     string    `json:"card,omitempty"` // path of the model card
	// Adapter is the path of a LoRA adapter that runtimes load in addition to the model: a GGUF
	// file or a PEFT folder.
	Adapter      string   `json:"adapter,omitempty"`
	AdapterBytes int64    `json:"adapter_bytes,omitempty"`
	TensorTypes  string   `json:"tensor_types,omitempty"`
	Rounded      []string `json:"rounded,omitempty"` // units, and tensors that are none, that were rounded to 16 bits
	Notes        []string `json:"notes,omitempty"`   // messages for the user, one line each
}

// NLLCheck compares an export, as this program reads it back, with the candidate that was
// evaluated: their weights, since neither rounds inputs here. A difference in the last bits can
// move an input to the next step, after which the scores differ as much as between two candidates.
type NLLCheck struct {
	Evaluated float64 `json:"evaluated"` // NLL of the candidate, nats per token
	Exported  float64 `json:"exported"`  // NLL of the export
	Relative  float64 `json:"relative"`  // their difference, relative to Evaluated
	Tolerance float64 `json:"tolerance"` // maximum of Relative
	Tokens    int64   `json:"tokens"`    // scored positions
	Windows   []int   `json:"windows"`   // numbers of the windows of the text
	Numerics  string  `json:"numerics"`
	// Warning says why the export was kept although Relative exceeds Tolerance. It is usually empty.
	Warning string `json:"warning,omitempty"`
}

// Tolerances for the relative difference in NLL between an export and the candidate. If weights are
// stored as they were evaluated, only the order of sums differs; otherwise they are also rounded to
// 16 bits.
const (
	SameTolerance    = 1e-6
	RoundedTolerance = 1e-3

	normsTolerance = 1e-2 // MLX stores the norms of Qwen3.5 with 1 added, in bfloat16
)

// ErrDiffers marks the error of an export whose NLL is outside the tolerance.
var ErrDiffers = errors.New("the export differs from the candidate")

// exported describes what the writer of a format has written.
type exported struct {
	files       []string // names of the files of a GGUF model
	digests     []string // SHA-256 of each
	bytes       int64
	format      string // for people
	units       []export.CardUnit
	tensors     []export.Tensor
	rounded     []string
	notes       []string
	modules     map[string]string // names of linear modules in the export, by their name in the model
	activations map[string]bool   // names in the model of linear modules whose inputs the runtime rounds to 8 bits

	trial        *Trial
	adapter      string // path of the adapter; empty if there is none
	adapterBytes int64
	factors      []sparseft.TensorDelta // as the adapter has them
	// merged is set if the evaluated candidate has some of the delta merged into 16-bit weights,
	// where the export has it in the adapter.
	merged bool
	coarse bool // norms were rounded to 16 bits
}

// Check returns the input with a plain path, or an error if something that may not be replaced is
// in the way. It is the first step of a caller, since it takes no time and loading a model does.
func Check(in Input) (Input, error) {
	in.Out = plainPath(in.Out)
	if !in.OfRun { // A run has checked its disk at its start.
		if err := durable.Check(in.Out); err != nil {
			return in, fault.Job("writer: --out: %w; choose another path", err)
		}
	}
	return in, cmp.Or(in.checkTensorTypes(), in.checkPaths(append(in.files(), in.Out)...), in.checkParts())
}

// Write writes a candidate as a model that runtimes can load, reads it back and compares its NLL
// with the candidate's. A GGUF file is also run in llama.cpp, if the subject's options have it. An
// export that is broken is removed. One that has the candidate's weights and still differs is kept,
// with [NLLCheck.Warning]. A model card is written with it. The input must come from [Check].
func Write(ctx context.Context, x *Subject, in Input, report payload.Reporter) (Result, error) {
	var out Result
	paths := append(in.files(), in.Out)
	if err := in.checkSources(x, paths...); err != nil {
		return out, err
	}
	if err := in.checkOwn(); err != nil {
		return out, err
	}
	if Lists(in.Format) {
		if x.Delta != nil {
			return out, fault.Job("writer: --format %s lists levels only and cannot hold the delta %s", in.Format, x.Delta.Name)
		}
		return in.list(x)
	}
	if err := in.check(x); err != nil {
		return out, err
	}
	plain, candidate, err := x.candidate()
	if err != nil {
		return out, err
	}
	if in.Cache == level.CacheFP8 {
		report(payload.Progress{Total: 1, Note: "calibrating the KV cache"})
		if x.cache, err = x.Peaks(ctx, candidate); err != nil {
			return out, err
		}
	}
	if in.OfRun && in.Format == FormatGGUF {
		x.shortenWindows()
	}
	want, _, err := x.NLL(ctx, x.Slot, exactInputs(candidate), report.Noted("evaluate"))
	if err != nil {
		return out, err
	}
	tmp, discard, err := stage(in.Out)
	if err != nil {
		return out, err
	}
	defer discard()
	path := filepath.Join(tmp, filepath.Base(in.Out))
	if x.adapter { // the adapter holds the rest
		candidate = plain
	}
	made, err := write(ctx, in, path, x, candidate, report)
	if err == nil && x.adapter {
		err = in.writeAdapter(path, x, candidate, &made)
	}
	if err != nil {
		return out, err
	}
	made.noteInputs(candidate)
	if !x.adapter && in.Format == FormatGGUF { // a folder would have been replaced as a whole
		made.notes = append(made.notes, in.oldAdapter()...)
	}
	first := path
	if made.files != nil {
		first = filepath.Join(tmp, made.files[0])
	}
	check, err := x.readBack(ctx, first, candidate, want, made, report.Noted("read back"))
	if err != nil {
		return out, err
	}
	if in.Format == FormatGGUF {
		if made.trial, err = x.try(ctx, first, candidate, check, report); err != nil {
			return out, err
		}
	}
	out = in.result(made)
	out.NLLCheck = &check
	if x.adapter {
		out.Adapter = in.adapter()
	}
	return out, in.install(path, x.card(in, made, check), made)
}

// Draft writes a candidate to in.Out for a measurement: the weights that [Write] would write, without
// any check or card.
func Draft(ctx context.Context, x *Subject, in Input) error {
	_, candidate, err := x.candidate()
	if err == nil {
		_, err = write(ctx, in, in.Out, x, candidate, func(payload.Progress) {})
	}
	return err
}

// result describes an export that was written.
func (in Input) result(made exported) Result {
	out := Result{Path: in.Out, Bytes: made.bytes, AdapterBytes: made.adapterBytes, Format: in.Format, Card: in.card(), TensorTypes: in.TensorTypes, Rounded: made.rounded, Notes: made.notes, Trial: made.trial}
	out.SHA256 = made.checksum()
	if len(made.files) > 1 {
		for _, name := range made.files {
			out.Parts = append(out.Parts, filepath.Join(filepath.Dir(in.Out), name))
		}
		out.Path = out.Parts[0]
	}
	if in.NoCard {
		out.Card = ""
	}
	return out
}

// progressOf reports the bytes that are written, and ends the writing with ctx.
func progressOf(ctx context.Context, report payload.Reporter) func(done, total int64) error {
	return func(done, total int64) error {
		report(payload.Progress{Done: done, Total: total, Unit: "bytes", Note: "write"})
		return ctx.Err()
	}
}

// exportedGGUF describes a GGUF file that was written.
func exportedGGUF(res export.GGUFResult) exported {
	out := exported{bytes: res.Bytes, format: "GGUF, architecture " + res.Architecture, units: res.Units(), tensors: res.Tensors, rounded: res.Rounded, notes: res.Notes, digests: res.Digests, modules: map[string]string{}}
	for _, file := range res.Files {
		out.files = append(out.files, filepath.Base(file))
	}
	for _, t := range res.Tensors {
		out.modules[t.Unit] = t.Module
	}
	return out
}

// checksum returns the SHA-256 of a GGUF model in one file, and "" for any other export.
func (e exported) checksum() string {
	if len(e.digests) != 1 {
		return ""
	}
	return e.digests[0]
}

// cardFiles lists the files of a GGUF model for its card.
func (e exported) cardFiles() (files []export.CardFile) {
	for i, name := range e.files {
		files = append(files, export.CardFile{Name: name, Digest: e.digests[i]})
	}
	return files
}

// write writes the candidate in the requested format.
func write(ctx context.Context, in Input, path string, x *Subject, cand model.Variant, report payload.Reporter) (exported, error) {
	ck := x.Slot.Checkpoint
	progress := progressOf(ctx, report)
	if in.copies(ck) {
		return writeCopy(path, ck, progress)
	}
	switch in.Format {
	case FormatGGUF:
		large, err := in.largeInputs(ctx, x)
		if err != nil {
			return exported{}, err
		}
		o := x.gguf(in)
		o.Progress, o.LargeInputs = progress, large
		res, err := export.GGUF(path, ck, cand, o)
		if err != nil {
			return exported{}, fault.Mark(fault.ErrJob, err)
		}
		return exportedGGUF(res), nil
	case FormatMLX:
		return in.writeMLX(path, ck, cand, progress)
	case FormatHuggingFace:
		o := in.huggingFace(x)
		o.Progress = progress
		res, err := export.HuggingFace(path, ck, cand, o)
		if err != nil {
			return exported{}, fault.Mark(fault.ErrJob, err)
		}
		out := exported{bytes: res.Bytes, format: "Hugging Face checkpoint, " + res.Format, units: res.Units(), rounded: res.Rounded, notes: res.Notes, modules: map[string]string{}}
		out.activations = map[string]bool{}
		for _, m := range res.Modules {
			out.modules[m.Unit], out.activations[m.Unit] = m.Name, m.Activations
		}
		return out, nil
	}
	return exported{}, fault.Job("writer: --format: %q is unknown", in.Format)
}

// gguf returns the options for a GGUF file.
func (in Input) gguf() export.GGUFOptions {
	return export.GGUFOptions{Dense: in.Dense, Simulated: in.Simulated, Name: strings.TrimSuffix(filepath.Base(in.Out), ".gguf"), Split: in.Split, Within: in.Within}
}

// huggingFace returns the options for a Hugging Face folder.
func (in Input) huggingFace(x *Subject) export.HFOptions {
	o := export.HFOptions{Cache: x.cache, Format: export.FormatCompressed, Dtype: strings.ToUpper(in.Dense), Runtime: in.Runtime, Activations: in.Activations}
	if in.Simulated {
		o.Format = export.FormatDense
	}
	return o
}

// check returns an error if the format cannot hold the candidate or the disk has too little space,
// before any level is built. It sets x.adapter.
func (in Input) check(x *Subject) (err error) {
	if x.adapter, err = in.needsAdapter(x); err != nil {
		return err
	}
	switch { // in a Hugging Face folder an adapter is replaced with everything else
	case x.adapter && in.Format == FormatMLX:
		return fault.Job("writer: --format %s cannot hold the delta %s beside quantized levels: --simulated merges it into 16-bit weights", in.Format, x.Delta.Name)
	case x.adapter && in.Format == FormatGGUF:
		if err := in.checkPaths(in.adapter()); err != nil {
			return err
		}
		if err := in.checkOwnAdapter(); err != nil {
			return err
		}
	case in.Format == FormatHuggingFace && in.Cache == level.CacheFP8: // how large they become is not known yet
		x.cache = make([]model.CachePeaks, x.Slot.Config().Layers)
	}
	size, err := in.size(x)
	if err != nil {
		return err
	}
	x.unnamed = x.adapter && in.Within > 0 && size > in.Within
	return cmp.Or(in.checkFolderFiles(x.Slot.Checkpoint), in.checkDiskSpace(size))
}

// checkDiskSpace returns an error if the disk has too little space for the given number of bytes.
func (in Input) checkDiskSpace(bytes int64) error {
	if err := durable.CheckSpace(in.Out, bytes); err != nil {
		return fmt.Errorf("writer: --out: %w", err)
	}
	if in.IsFolder() { // Its weights are split into files that fit.
		return nil
	}
	if err := durable.CheckFileSize(in.Out, min(bytes, cmp.Or(in.Split, bytes))); err != nil {
		return fault.Job("writer: --out: %w: choose another disk, or export with --split 4GB", err)
	}
	return nil
}

// size returns the size of the export, including an adapter, before any level is built.
func (in Input) size(x *Subject) (int64, error) {
	if in.copies(x.Slot.Checkpoint) {
		return x.Slot.Checkpoint.FileBytes(), nil
	}
	planned, levels, err := x.outline()
	if err != nil {
		return 0, err
	}
	var size int64
	switch in.Format {
	case FormatMLX:
		size, err = export.MLXPlan(x.Slot.Checkpoint, planned, in.mlx())
	case FormatHuggingFace:
		if size, err = export.HFPlan(x.Slot.Checkpoint, planned, in.huggingFace(x)); err == nil && x.adapter {
			p, err := x.peft(in, planned, nil)
			return size + p.bytes, err
		}
	default:
		size, err = in.ggufSize(x, planned, levels)
	}
	return size, fault.Mark(fault.ErrJob, err)
}

// ggufSize is [Input.size] for a GGUF file, given the outline of the candidate.
func (in Input) ggufSize(x *Subject, others model.Variant, levels level.Assignment) (int64, error) {
	// Levels that no ggml type stores are known by their size only here; the others are counted by
	// their type below.
	types := map[string]packed.GGMLType{}
	for unit, l := range levels {
		if t, ok := l.GGML(); ok {
			types[unit] = t
			if !l.Narrower() { // otherwise it also changes the other modules of its sub-block
				delete(others, unit)
			}
		}
	}
	o := in.gguf()
	c := x.Slot.Config()
	head, ok := x.Levels[c.OwnHeadUnit()]
	o.Untied = ok && head != x.Levels[c.EmbeddingUnit()]
	sizes, err := export.GGUFBytes(x.Slot.Checkpoint, others, o)
	if err != nil {
		return 0, err
	}
	size := sizes.Fixed
	if x.Bank != nil && x.Bank.Header().Rotation > 0 {
		size += export.RotationBytes(c)
	}
	for _, unit := range sizes.Units() {
		n := sizes.Assigned(unit)
		if t, ok := types[unit]; ok {
			if n, err = sizes.Unit(unit, t); err != nil {
				return 0, err
			}
		}
		size += n
	}
	if x.adapter {
		n, err := export.GGUFAdapterBytes(x.Slot.Checkpoint, others, x.Delta.Factors(), o)
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}

// noteInputs notes if a runtime takes inputs as they are which the candidate rounds.
func (e *exported) noteInputs(cand model.Variant) {
	missing := 0
	for unit, l := range cand {
		if _, ok := e.modules[unit]; ok && l.Inputs != nil && !e.activations[unit] {
			missing++
		}
	}
	if missing > 0 {
		e.notes = append(e.notes, fmt.Sprintf("%d modules were evaluated with 8-bit activations, which this format does "+
			"not support for their levels: the runtime will not quantize their activations", missing))
	}
}

// exactInputs returns a variant with the same weights that does not round inputs.
func exactInputs(v model.Variant) model.Variant {
	out := maps.Clone(v)
	for unit, l := range out {
		l.Inputs = nil
		out[unit] = l
	}
	return out
}

// readBack loads the export like any other model and compares its NLL with want, the NLL of the
// candidate. written is the candidate without what an adapter holds.
func (x *Subject) readBack(ctx context.Context, path string, written model.Variant, want float64, made exported,
	report payload.Reporter,
) (NLLCheck, error) {
	check := NLLCheck{Evaluated: want, Tolerance: SameTolerance, Windows: x.Windows.Numbers, Numerics: x.Slot.Numerics().String()}
	// In 16 bits llama.cpp holds the candidate in its source's type, and the export in binary16.
	held, ok := x.Slot.Evaluator.(interface{ In16Bits() bool })
	if len(made.rounded) > 0 || made.merged || ok && held.In16Bits() {
		check.Tolerance = RoundedTolerance
	}
	if made.coarse {
		check.Tolerance = normsTolerance
	}
	m := evaluator.NewPool(evaluator.Options{Threads: x.Options.Threads, Cache: -1, Evaluators: x.Options.Evaluators})
	defer m.Close()
	m.KnowDigest(path, made.checksum())
	s, err := m.Acquire(ctx, evaluator.Key{Ref: path, Numerics: x.Slot.Numerics(), Evaluator: x.Slot.Key.Evaluator})
	if err != nil {
		return check, fmt.Errorf("writer: the export cannot be read back: %w", err)
	}
	defer m.Release(s)
	if err := sameTokens(x.Slot.Checkpoint, s.Checkpoint); err != nil {
		return check, err
	}
	candidate, err := x.readAdapter(s, made)
	if err != nil {
		return check, err
	}
	check.Exported, check.Tokens, err = x.NLL(ctx, s, candidate, report)
	if err != nil {
		return check, fmt.Errorf("writer: the export cannot be evaluated: %w", err)
	}
	check.Relative = math.Abs(check.Exported-want) / math.Abs(want)
	if !(check.Relative <= check.Tolerance) {
		check.Warning, err = explainDifference(check, x.Slot.Checkpoint, written, s.Checkpoint)
	}
	return check, err
}
