package export

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// FormatMLX is the format of the folders that [MLX] writes.
const FormatMLX = "mlx"

// MLXOptions are the options of [MLX].
type MLXOptions struct {
	// Dtype is the type of scales, biases and all that is not quantized, and so the type that MLX
	// computes in: BF16 or F16. Empty: the model's.
	Dtype string
	// Simulated writes levels that MLX lacks in 16 bits, instead of refusing them.
	Simulated bool
	// ShardBytes and Progress are as in [HFOptions].
	ShardBytes int64
	Progress   func(done, total int64) error
}

// MLX writes a candidate of a model as a folder that mlx-lm and mlx-vlm load on Apple's machines.
// Its levels are [packed.Affine] matrices; embeddings and head can have them too.
//
// Before anything is written, it returns an error if mlx-lm does not know the model, or if the
// candidate drops or narrows something or has levels of other runtimes. As with [HuggingFace], dir
// is complete or absent.
func MLX(dir string, ck *model.Checkpoint, cand model.Variant, o MLXOptions) (HFResult, error) {
	e, err := newMLXExport(ck, o)
	if err != nil {
		return HFResult{}, err
	}
	arrays, quantization, err := e.arrays(cand, o.Simulated)
	if err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	files, err := e.files(quantization)
	if err != nil {
		return HFResult{}, fmt.Errorf("export: %w", err)
	}
	res, err := e.write(dir, FormatMLX, files, arrays)
	res.Layers = e.config.Layers
	return res, err
}

// MLXPlan returns the size of the safetensors files that [MLX] would write for a candidate, whose
// weights may be [Planned], or the error that it would return.
func MLXPlan(ck *model.Checkpoint, cand model.Variant, o MLXOptions) (int64, error) {
	e, err := newMLXExport(ck, o)
	if err != nil {
		return 0, err
	}
	arrays, _, err := e.arrays(cand, o.Simulated)
	if err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	size := int64(0)
	for _, some := range byFile(arrays) {
		size += fileBytes(some)
	}
	return size, nil
}

// mlxExport is an export in progress. It shares the writing of a folder with [hfExport].
type mlxExport struct {
	*hfExport
	model.MLXFolder
}

func newMLXExport(ck *model.Checkpoint, o MLXOptions) (mlxExport, error) {
	folder, err := ck.MLX()
	switch {
	case err != nil:
		return mlxExport{}, fmt.Errorf("export: %w", err)
	case o.Dtype != "" && o.Dtype != "BF16" && o.Dtype != "F16":
		return mlxExport{}, fmt.Errorf("export: unknown type %q, want BF16 or F16", o.Dtype)
	case o.Dtype != "":
		folder.BF16 = o.Dtype == "BF16"
	}
	if err := checkTokenizer(ck); err != nil {
		return mlxExport{}, err
	}
	dtype := packed.AffineLayout{BF16: folder.BF16}.Type()
	e := &hfExport{
		ck: ck, config: ck.Config(), options: HFOptions{Dtype: dtype, ShardBytes: cmp.Or(o.ShardBytes, defaultShard), Progress: o.Progress},
		result: HFResult{Format: FormatMLX, Dtype: dtype, Notes: sentences(ck.Warnings())},
	}
	if ck.Pictures() {
		e.note("the vision encoder is left out, so this MLX model handles only text")
	}
	if c := e.config; c.LikeLlama() && c.SlidingWindow > 0 && c.SlidingWindow < c.MaxPositions {
		e.note("mlx-lm ignores the sliding window of %d positions: results differ in longer texts", c.SlidingWindow)
	}
	if c := e.config; c.LongInvFreq() != nil {
		e.note("mlx-lm always uses LongRoPE's factors for long texts: results differ in texts of up to %d tokens",
			c.RopeScaling.OriginalMaxPositions)
	}
	if len(e.config.MTP()) > 0 {
		e.note("the MTP head is left out, since mlx-lm does not use it")
	}
	out := mlxExport{e, folder}
	if out.copiesHead() && !e.config.TieEmbeddings {
		e.note("run this model with mlx-lm: mlx-vlm, which LM Studio calls, replaces the untied head of Gemma 3 by the embedding")
	}
	return out, nil
}

// mlxQuantization is what config.json says of a module, or of most.
type mlxQuantization struct {
	Group int    `json:"group_size"`
	Bits  int    `json:"bits"`
	Mode  string `json:"mode"`
}

// arrays returns the tensors of the folder, and the member quantization of its config.json; nil if
// no module is quantized.
func (e mlxExport) arrays(cand model.Variant, simulated bool) (list []array, quantization ordered.Object, err error) {
	shapes := map[string]model.Module{}
	for _, m := range e.config.Matrices() {
		shapes[m.Name] = m
	}
	for _, unit := range slices.Sorted(maps.Keys(cand)) {
		m, known := shapes[unit]
		if w := cand[unit].Weights; !known || w == nil || !sameShape(w, m) {
			return nil, nil, fmt.Errorf("level %s of %s: an MLX model cannot have dropped or narrowed matrices", cand[unit].Name, unit)
		}
	}
	var modules ordered.Object
	weights := map[mlxQuantization]int64{}
	for _, t := range e.Tensors {
		level, ok := cand[t.Unit]
		if ok {
			t.Values = level.Weights
		}
		module, first := strings.TrimSuffix(t.Name, ".weight"), len(list)
		layout, affine := affineLayout(t.Values)
		stored := e.options.Dtype
		switch {
		case affine:
			if err := e.fits(t, layout); err != nil {
				return nil, nil, fmt.Errorf("level %s of %s: %w", level.Name, t.Unit, err)
			}
			q := mlxQuantization{layout.Group, layout.Bits, "affine"}
			modules = append(modules, ordered.Member{Key: module, Value: q.json()})
			list, stored = append(list, affineArrays(t, layout)...), layout.String()
			if head := e.tiedHead(t, layout); head != nil {
				modules = append(modules, ordered.Member{Key: mlxHead, Value: q.json()})
				list = append(list, head...)
			}
			weights[q] += list[first].bytes() / int64(q.Bits)
		case ok && compressed(t.Values) && !simulated:
			return nil, nil, fmt.Errorf("level %s of %s: MLX loads levels like cd-4b-g64-%s, which run --deployable mlx chooses (--simulated writes others in 16 bits)",
				level.Name, t.Unit, strings.ToLower(e.options.Dtype))
		default:
			list = append(list, e.plain(t))
		}
		if t.Unit != "" {
			e.addModule(HFModule{Unit: t.Unit, Name: module, Level: level.Name, Type: stored}, list[first:]...)
		}
	}
	if modules == nil {
		return list, nil, nil
	}
	usual := slices.MaxFunc(slices.Collect(maps.Keys(weights)), func(a, b mlxQuantization) int {
		return cmp.Or(cmp.Compare(weights[a], weights[b]), cmp.Compare(a.Bits, b.Bits), cmp.Compare(a.Group, b.Group))
	})
	quantization, err = ordered.Parse(usual.json())
	return list, append(quantization, modules...), err
}

func (q mlxQuantization) json() []byte {
	data, _ := json.Marshal(q) // numbers and a string cannot fail
	return data
}

// compressed reports whether weights take less than 16 bits each.
func compressed(w model.Weights) bool {
	stored, ok := w.(interface{ Bytes() int64 })
	rows, cols := w.Shape()
	return ok && stored.Bytes() < 2*int64(rows)*int64(cols)
}

func sameShape(w model.Weights, m model.Module) bool {
	rows, cols := w.Shape()
	return rows == m.Rows && cols == m.Cols
}

// affineLayout returns the layout of weights that are, or will be, quantized for MLX.
func affineLayout(w model.Weights) (l packed.AffineLayout, ok bool) {
	switch w := w.(type) {
	case *packed.Affine:
		return w.Layout(), true
	case Planned:
		return w.Affine, w.Affine.Bits > 0
	}
	return l, false
}

// fits returns an error if the folder cannot hold a tensor in a layout.
func (e mlxExport) fits(t model.MLXTensor, l packed.AffineLayout) error {
	if l.BF16 != e.BF16 {
		return fmt.Errorf("the MLX model is in %s, and MLX would compute in float32 with "+
			"scales of another type: use levels that end in -%s, or --dense %s",
			e.options.Dtype, strings.ToLower(e.options.Dtype), strings.ToLower(l.Type()))
	}
	if err := l.Check(t.Shape[len(t.Shape)-1]); err != nil {
		return err
	}
	for j, from := range t.Cols {
		if from != t.Cols[j-j%l.Group]/l.Group*l.Group+j%l.Group {
			return fmt.Errorf("groups of %d do not divide the heads that it reads", l.Group)
		}
	}
	return nil
}

// plain returns a tensor that is not quantized.
func (e mlxExport) plain(t model.MLXTensor) array {
	w, in := t.Values, e.hfExport
	if t.Rows != nil {
		w = model.RowsAt(w, t.Rows)
	}
	if t.Cols != nil {
		w = model.ColsAt(w, t.Cols)
	}
	if t.F32 {
		in = &hfExport{options: HFOptions{Dtype: "F32"}}
	}
	rows, cols := w.Shape()
	a := in.dense(t.Name, []int{rows, cols}, w.DecodeRows)
	a.shape = t.Shape
	return a
}

// affineArrays returns the codes, scales and biases of a tensor.
func affineArrays(t model.MLXTensor, l packed.AffineLayout) (list []array) {
	last := len(t.Shape) - 1
	groups, rows := t.Shape[last]/l.Group, 1
	for _, n := range t.Shape[:last] {
		rows *= n
	}
	for i, part := range []struct {
		name, dtype     string
		elements, bytes int // of a group
	}{{"weight", "U32", l.Group * l.Bits / 32, l.Group * l.Bits / 8}, {"scales", l.Type(), 1, 2}, {"biases", l.Type(), 1, 2}} {
		a := array{name: strings.TrimSuffix(t.Name, "weight") + part.name, dtype: part.dtype, shape: append(slices.Clone(t.Shape[:last]), groups*part.elements)}
		a.write = func(w io.Writer) error {
			data, row := t.Values.(*packed.Affine).Parts()[i].Data, []byte{}
			for r := range rows {
				row = row[:0]
				for g := range groups {
					at := groups*indexIn(t.Rows, r) + indexIn(t.Cols, g*l.Group)/l.Group
					row = append(row, data[at*part.bytes:][:part.bytes]...)
				}
				if _, err := w.Write(row); err != nil {
					return err
				}
			}
			return nil
		}
		list = append(list, a)
	}
	return list
}

// indexIn returns element i of an order, or i if there is none.
func indexIn(order []int, i int) int {
	if order == nil {
		return i
	}
	return order[i]
}

// files returns all files of the folder except the weights.
func (e mlxExport) files(quantization ordered.Object) (map[string][]byte, error) {
	e.settings = slices.Clone(e.Settings)
	e.setDtype(&e.settings)
	if quantization != nil {
		e.settings.Set("quantization", quantization)
		e.settings.Set("quantization_config", quantization) // by which the hub knows a quantized model
	}
	return e.hfExport.files()
}
