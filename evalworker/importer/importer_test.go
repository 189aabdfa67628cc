package importer

import (
	"encoding/binary"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

const down = "model.layers.0.mlp.down_proj"

func openModel(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

func fileOf(t *testing.T, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	runtest.WriteFile(t, path, data)
	return path
}

// scaled returns the weights of a matrix times a factor, so that no method of ours gives the same.
func scaled(t *testing.T, ck *model.Checkpoint, module string, by float32) *model.Matrix {
	t.Helper()
	dense, err := model.Dense(ck, module)
	require.NoError(t, err)
	w := model.Decode(dense)
	for i := range w.Data {
		w.Data[i] *= by
	}
	return w
}

// theirGGUF writes a file of a model with all matrices in one type.
func theirGGUF(t *testing.T, ck *model.Checkpoint, name string, kind packed.GGMLType, by float32) string {
	t.Helper()
	v := model.Variant{}
	for _, m := range ck.Config().Matrices() {
		w, err := level.OfGGML(kind).Build(scaled(t, ck, m.Name, by).Data, m.Rows, m.Cols, nil)
		require.NoError(t, err)
		v[m.Name] = model.Replacement{Name: kind.String(), Weights: w}
	}
	path := filepath.Join(t.TempDir(), name)
	_, err := export.GGUF(path, ck, v, export.GGUFOptions{})
	require.NoError(t, err)
	return path
}

// theirSafetensors writes matrices in F16, with the metadata sizes.
func theirSafetensors(t *testing.T, tensors map[string]*model.Matrix, sizes map[string]string) string {
	t.Helper()
	var entries []safetensors.Entry
	var body []byte
	for _, name := range slices.Sorted(maps.Keys(tensors)) {
		w := tensors[name]
		entries = append(entries, safetensors.Entry{Name: name, Type: "F16", Shape: []int{w.Rows, w.Cols}})
		for _, x := range w.Data {
			body = binary.LittleEndian.AppendUint16(body, float16.EncodeF16(x))
		}
	}
	return fileOf(t, "levels.safetensors", append(safetensors.Header(sizes, entries, 0, 8), body...))
}

func importAs(t *testing.T, ck *model.Checkpoint, folder, name string, paths ...string) *bank.Bank {
	t.Helper()
	res, err := Import(t.Context(), ck, folder, name, paths, runtest.Quiet)
	require.NoError(t, err)
	b, err := bank.Open(res.Bank)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

// tensorsOf returns the bytes of each tensor of a GGUF file.
func tensorsOf(t *testing.T, path string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, tensor := range openModel(t, path).Parts()[0].Tensors {
		all[tensor.Name] = string(tensor.Data)
	}
	return all
}

// TestGGUFBitForBit writes a file of imported levels again: of a Llama, whose files have the rows
// of queries and keys in another order, and of a mixture with stacks of experts.
func TestGGUFBitForBit(t *testing.T) {
	for _, path := range []string{modeltest.Folder(t), fileOf(t, "moe.gguf", modeltest.KnownMixture().Bytes())} {
		ck := openModel(t, path)
		theirs := theirGGUF(t, ck, "tiny.i1-Q4_0.gguf", packed.Q4_0, 1.02)
		b, v := importAs(t, ck, t.TempDir(), "x", theirs), model.Variant{}
		for _, m := range ck.Config().Matrices() {
			w, err := b.Weights(m.Name, "import-x.Q4_0-q4_0")
			require.NoError(t, err)
			v[m.Name] = model.Replacement{Name: "import-x.Q4_0-q4_0", Weights: w}
		}
		ours := filepath.Join(t.TempDir(), "ours.gguf")
		_, err := export.GGUF(ours, ck, v, export.GGUFOptions{})
		require.NoError(t, err)
		require.True(t, maps.Equal(tensorsOf(t, theirs), tensorsOf(t, ours)), path)
	}
}

// TestFamilies checks that no family's file passes for another model than its folder, although
// converters reorder, transpose and shift tensors.
func TestFamilies(t *testing.T) {
	for name, m := range modeltest.Families() {
		folder := t.TempDir()
		m.Write(t, folder)
		runtest.WriteFile(t, filepath.Join(folder, "tokenizer.json"), modeltest.ByteTokenizer())
		ck, theirs := openModel(t, folder), openModel(t, fileOf(t, "f32.gguf", modeltest.NewGGUF(m).Bytes()))
		require.NoError(t, sameModel(ck, theirs), name)
	}
}

func TestIntegerLevels(t *testing.T) {
	ck := openModel(t, modeltest.Folder(t))
	sparse := scaled(t, ck, down, 1)
	for i, x := range sparse.Data {
		sparse.Data[i] = float32(i%2) * float16.DecodeF16(float16.EncodeF16(x))
	}
	path := theirSafetensors(t, map[string]*model.Matrix{down + "/-1": sparse, down + "/mine": scaled(t, ck, down, 1)},
		map[string]string{down + "/-1": "1000.0", down + "/mine": "2999.5"})
	b := importAs(t, ck, t.TempDir(), "evo", filepath.Dir(path))
	levels, err := level.ParseConfig("config", []byte(down+": -1"), ck.Config(), b.Alias)
	require.NoError(t, err)
	require.EqualValues(t, 1000, levels[down].Bytes(sparse.Rows, sparse.Cols))
	w, err := b.Weights(down, levels[down].String())
	require.NoError(t, err)
	require.True(t, slices.Equal(sparse.Data, model.Decode(w).Data))
	require.True(t, b.Has(down, "import-evo.mine-3000B"))
}

func TestRefused(t *testing.T) {
	ck := openModel(t, modeltest.Folder(t))
	good := theirGGUF(t, ck, "a-Q4_0.gguf", packed.Q4_0, 1)
	data := runtest.ReadFile(t, good)
	like := func(m modeltest.Model, changes ...func(map[string][]float32)) string {
		m.Hidden, m.Heads, m.KVHeads, m.HeadDim = 32, 4, 2, 8
		return theirGGUF(t, openModel(t, modeltest.FolderOf(t, m, changes...)), "b.gguf", packed.Q4_0, 1)
	}
	plain := filepath.Join(t.TempDir(), "f16.gguf")
	_, err := export.GGUF(plain, ck, nil, export.GGUFOptions{})
	require.NoError(t, err)
	integers := modeltest.NewGGUF(modeltest.Families()["llama"])
	integers.Tensor("blk.0.ffn_down.weight").Kind = 26
	w := scaled(t, ck, down, 1)
	one := func(name string, w *model.Matrix, bytes string) string {
		return theirSafetensors(t, map[string]*model.Matrix{name: w}, map[string]string{name: bytes})
	}
	singles := safetensors.Header(map[string]string{down + "/3": "9"}, []safetensors.Entry{{Name: down + "/3", Type: "F32", Shape: []int{0}}}, 0, 8)
	for want, paths := range map[string][]string{
		"3 layers, not 2":                        {like(modeltest.Model{Layers: 3, FFN: 64})},
		"has the shape [96 32], not [64 32]":     {like(modeltest.Model{Layers: 2, FFN: 96})},
		"model.norm.weight has different values": {like(modeltest.Model{Layers: 2, FFN: 64}, func(w map[string][]float32) { w["model.norm.weight"][3] *= 2 })},
		down + " do not resemble":                {like(modeltest.Model{Layers: 2, FFN: 64}, func(w map[string][]float32) { slices.Reverse(w[down+".weight"]) })},
		"none of its matrices is quantized":      {plain},
		"of type i32":                            {fileOf(t, "i32.gguf", integers.Bytes())},
		"truncated":                              {fileOf(t, "cut.gguf", data[:len(data)-100])},
		"import them under two names":            {good, theirGGUF(t, ck, "b-Q4_0.gguf", packed.Q4_0, 1.02)},
		"want a matrix of the model":             {one("model.layers.9.mlp.down_proj/3", w, "9")},
		"no entry with its size in bytes":        {one(down+"/3", w, "")},
		"4 bytes for 2048 weights":               {one(down+"/3", w, "4")},
		"128 bits per weight":                    {one(down+"/3", w, "32768")},
		`its size as "tensor(896)"`:              {one(down+"/3", w, "tensor(896)")},
		"has -9 bytes":                           {one(down+"/3", w, "-9")},
		"want names of":                          {one(down+"/a b", w, "9")},
		"shape [64 32], want [32 64]":            {one(down+"/3", &model.Matrix{Rows: w.Cols, Cols: w.Rows, Data: w.Data}, "9")},
		"F32, want F16 or BF16":                  {fileOf(t, "f32.safetensors", singles)},
		"too few":                                {fileOf(t, "cut.safetensors", []byte("abc"))},
		"has no .safetensors files":              {t.TempDir()},
	} {
		folder := t.TempDir()
		_, err := Import(t.Context(), ck, folder, "x", paths, runtest.Quiet)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, paths[len(paths)-1])
		require.NotContains(t, err.Error(), "\n")
		require.NoDirExists(t, filepath.Join(folder, "x"), want)
	}
}

func TestSameNameAgain(t *testing.T) {
	ck, folder := openModel(t, modeltest.Folder(t)), t.TempDir()
	theirs := theirGGUF(t, ck, "Q4_0.gguf", packed.Q4_0, 1)
	b := importAs(t, ck, folder, "x", theirs)
	require.NoError(t, os.Truncate(filepath.Join(b.Dir(), "units", down+".safetensors"), 100))
	require.Error(t, b.Verify(t.Context(), nil))
	require.NoError(t, importAs(t, ck, folder, "x", theirs).Verify(t.Context(), nil))

	other := theirGGUF(t, ck, "Q4_0.gguf", packed.Q4_0, 1.02)
	_, err := Import(t.Context(), ck, folder, "x", []string{other}, runtest.Quiet)
	require.ErrorContains(t, err, "exists already, with other contents")
}
