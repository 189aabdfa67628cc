package export

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model"
)

// Formats of [HuggingFace].
const (
	// FormatDense stores 16-bit numbers, including the zeros of sparse levels. Every runtime loads
	// it.
	FormatDense = "dense"
	// FormatCompressed is compressed-tensors, which vLLM runs and transformers unpacks.
	FormatCompressed = "compressed-tensors"
)

// Runtimes that [HuggingFace] can check a candidate for.
const (
	RuntimeTransformers = "transformers"
	RuntimeVLLM         = "vllm"
)

const textOnly = "the vision encoder is left out, so this checkpoint handles only text"

// defaultShard is the default of HFOptions.ShardBytes.
const defaultShard = 5_000_000_000

// HFOptions are the options of [HuggingFace].
type HFOptions struct {
	// Format is FormatDense (the default) or FormatCompressed, in which levels of 4 and 8 bits keep
	// their size and all others are as in FormatDense.
	Format string
	// Dtype is the type of tensors that are not compressed: BF16, F16 or F32. If it is empty, it is
	// the 16-bit type of most of the source's weights, or F16 if none have one, since F16 rounds
	// eight times finer than BF16.
	Dtype string
	// Runtime is RuntimeTransformers (the default) or RuntimeVLLM. A candidate that it does not
	// load is refused.
	Runtime string
	// Activations lets the runtime round the inputs of modules with 8 bits and a scale for each row
	// (int8, fp8) to 8 bits as well, token by token, for which it has faster kernels (W8A8). The
	// evaluation does not include this rounding.
	Activations bool
	// Cache, if not nil, has the runtime store keys and values as FP8 numbers, and says how large
	// they become in each layer of the source. Only RuntimeVLLM supports such a cache.
	Cache []model.CachePeaks
	// Sorted says that the candidate has the channels of each MLP and the KV heads of each attention
	// in the order of their importance.
	Sorted bool
	// ShardBytes is the size above which weights are split into several files; 0: 5 GB.
	ShardBytes int64
	// Files are additional files of the folder by name, such as README.md.
	Files map[string][]byte
	// Progress, if not nil, is called with the number of bytes of weights written so far and in
	// total; an error that it returns ends the writing.
	Progress func(done, total int64) error
}

// HFResult describes a folder that [HuggingFace] has written.
type HFResult struct {
	Files       []string // names in the folder, sorted
	Bytes       int64    // of all files
	WeightBytes int64    // of tensors
	Format      string   // as in quantization_config; FormatDense if there is none
	Dtype       string   // of tensors that are not compressed
	Layers      int      // without dropped layers

	// Modules are the linear modules, the embedding and the head, as they are stored.
	Modules []HFModule
	// Values that Dtype cannot represent were rounded: the tensors, the number of values, and the
	// largest change relative to the value itself (1 if a tiny one became 0) and to the largest
	// value of its tensor.
	Rounded     []string
	Changed     int64
	MaxRelative float64
	MaxError    float64

	// Notes are for the user of the folder, a line each.
	Notes []string
}

// HFModule is a module of a folder that was written.
type HFModule struct {
	Unit  string // name in the source; empty: its sub-block is dropped
	Name  string // in the checkpoint, with a * for the numbers of experts; of several parts, the first
	Level string // empty: as in the checkpoint
	Type  string // BF16, F16, F32, or a scheme of compressed-tensors: 4b-g64, fp8
	Bytes int64
	// Activations says that the runtime rounds the inputs to 8 bits.
	Activations bool
}

// HuggingFace writes a candidate of a model as a folder in the format of Hugging Face transformers:
// config.json, safetensors and the tokenizer. Other files of a source folder that belong to the
// model are copied.
//
// Layers that are dropped entirely are left out and the others renumbered. If only one sub-block of
// a layer is dropped, its output projection is written as zeros, which is exact but saves no space.
// Levels of the embedding and the head are written dense. Of a multimodal model only the text model
// is written.
//
// Before anything is written, it returns an error that suggests a remedy if dir exists, the disk is
// too small, widths differ between layers, or o.Runtime cannot load the candidate. The folder is
// written under a temporary name beside dir and renamed, so that dir is complete or absent.
func HuggingFace(dir string, ck *model.Checkpoint, cand model.Variant, o HFOptions) (HFResult, error) {
	e, err := newHFExport(ck, cand, o)
	if err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	files, err := e.files()
	if err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	e.listModules()
	return e.write(dir, "pt", files, e.arrays())
}

// write writes a folder of weights and other files. format is what the safetensors files say of
// themselves.
func (e *hfExport) write(dir, format string, files map[string][]byte, arrays []array) (HFResult, error) {
	if _, err := os.Lstat(dir); err == nil {
		return HFResult{}, fmt.Errorf("export: %s: %w", dir, fs.ErrExist)
	}
	total, need := int64(0), int64(0)
	for _, a := range arrays {
		total += a.bytes()
		need += storedBytes(a) + int64(a.room()) // for its entry in the index
	}
	for _, data := range files {
		need += int64(len(data))
	}
	if err := durable.CheckSpace(dir, need); err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	const headerRoom = 100 << 20 // The format allows no larger header.
	shardBytes := min(e.options.ShardBytes, machine.MountOf(dir).MaxFileSize()-headerRoom)
	err := durable.Folder(dir, func(tmp string) error {
		written := int64(0)
		err := writeWeights(tmp, format, arrays, shardBytes, func(n int64) error {
			if written += n; e.options.Progress != nil {
				return e.options.Progress(written, total)
			}
			return nil
		})
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			path := filepath.Join(tmp, filepath.FromSlash(name))
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				return err
			}
			if err := os.WriteFile(path, files[name], 0o644); err != nil {
				return err
			}
		}
		return e.measure(tmp)
	})
	if err != nil {
		var path *fs.PathError // it names a temporary file
		if errors.As(err, &path) && !errors.Is(err, fs.ErrExist) {
			return HFResult{}, fmt.Errorf("export: %s: %s %s: %w", dir, path.Op, filepath.Base(path.Path), path.Err)
		}
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	e.result.WeightBytes = total
	e.noteRounding()
	return e.result, nil
}

// hfExport is an export in progress.
type hfExport struct {
	ck      *model.Checkpoint
	config  model.Config // of the source
	options HFOptions
	result  HFResult

	reduced  model.Reduced
	out      model.Config         // of the checkpoint, in which every layer has all its sub-blocks
	tensors  map[string]*hfTensor // by their names in out
	units    map[string]*hfTensor // the matrices among them, by their names in the source
	modules  []*hfTensor          // the linear modules among them, in forward order
	stored   []model.StoredTensor
	schemes  []scheme       // of compressed modules
	settings ordered.Object // config.json
}

// newHFExport checks the options and plans the export, without reading any weights.
func newHFExport(ck *model.Checkpoint, cand model.Variant, o HFOptions) (*hfExport, error) {
	o.Format = cmp.Or(o.Format, FormatDense)
	o.Runtime = cmp.Or(o.Runtime, RuntimeTransformers)
	o.ShardBytes = cmp.Or(o.ShardBytes, defaultShard)
	switch {
	case ck.Config().Listed():
		return nil, fmt.Errorf("%s can only be exported as GGUF: use --format gguf", ck.Config().Family())
	case o.Format != FormatDense && o.Format != FormatCompressed:
		return nil, fmt.Errorf("unknown format %q, want %s or %s", o.Format, FormatDense, FormatCompressed)
	case o.Runtime != RuntimeTransformers && o.Runtime != RuntimeVLLM:
		return nil, fmt.Errorf("unknown runtime %q, want %s or %s", o.Runtime, RuntimeTransformers, RuntimeVLLM)
	case o.Dtype != "" && o.Dtype != "BF16" && o.Dtype != "F16" && o.Dtype != "F32":
		return nil, fmt.Errorf("unknown type %q, want BF16, F16 or F32", o.Dtype)
	case o.ShardBytes < 0:
		return nil, fmt.Errorf("files of %d bytes", o.ShardBytes)
	}
	for name := range o.Files {
		if name != filepath.Base(name) || name == "config.json" || filepath.Ext(name) == ".safetensors" {
			return nil, fmt.Errorf("%q cannot be the name of an additional file", name)
		}
	}
	if err := checkTokenizer(ck); err != nil {
		return nil, err
	}
	e := &hfExport{ck: ck, config: ck.Config(), options: o}
	if e.options.Dtype == "" {
		e.options.Dtype = sourceDtype(ck)
	}
	e.result.Dtype, e.result.Format = e.options.Dtype, FormatDense
	e.result.Notes = sentences(ck.Warnings())
	if ck.Pictures() {
		e.note(textOnly)
	}
	if err := e.planCache(); err != nil {
		return nil, err
	}
	if err := e.plan(cand); err != nil {
		return nil, err
	}
	if err := e.assignSchemes(); err != nil {
		return nil, err
	}
	return e, e.planConfig()
}

// sourceDtype returns the 16-bit type that most weights of a checkpoint have.
func sourceDtype(ck *model.Checkpoint) string {
	bytes := map[string]int64{}
	for _, name := range ck.Names() {
		if t, err := ck.Tensor(name); err == nil {
			bytes[t.Type] += t.Bytes()
		}
	}
	if bytes["BF16"] > bytes["F16"] {
		return "BF16"
	}
	return "F16"
}

// measure lists the files of the folder and their sizes.
func (e *hfExport) measure(dir string) error {
	e.result.Files, e.result.Bytes = nil, 0
	return fs.WalkDir(hidden.FS(os.DirFS(dir)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		e.result.Files = append(e.result.Files, name)
		e.result.Bytes += info.Size()
		return nil
	})
}

// note adds a line for the user, unless the result has it already.
func (e *hfExport) note(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(e.result.Notes, line) {
		e.result.Notes = append(e.result.Notes, line)
	}
}
