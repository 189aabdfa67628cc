package export

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestFewerExperts leaves one expert of two out of each block, in one file and in several, of which
// a stack is quantized: the others keep their bytes, and all else stays.
func TestFewerExperts(t *testing.T) {
	keep := map[int][]int{0: {1}, 1: {0}}
	for _, count := range []int{1, 3} {
		levels, err := level.ParseConfig("levels", []byte("blk.0.ffn_down_exps.weight: q4_K\n"), mixture(t, 1).Config(), nil)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		made, err := RoundGGUF(filepath.Join(dir, "m.gguf"), mixture(t, count), levels, GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		ck := openAny(t, made.Files[0])
		res, err := FewerExperts(filepath.Join(dir, "out.gguf"), ck, keep, GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if size, err := FewerExpertsBytes(ck, keep, GGUFOptions{}); err != nil || size != res.Bytes || len(res.Files) != count {
			t.Errorf("%d files of %d bytes; said to be %d, %v", len(res.Files), res.Bytes, size, err)
		}
		got := openAny(t, res.Files[0])
		if e := got.Config().Experts; e.Count != 1 || e.Used != 1 {
			t.Errorf("%+v", e)
		}
		changed := 0
		for i, part := range got.Parts() {
			from := ck.Parts()[i]
			for k, e := range part.Metadata {
				if was := from.Metadata[k]; e.Key != was.Key || bytes.Equal(e.Value, was.Value) == (e.Key == "qwen3moe.expert_count") {
					t.Errorf("part %d: metadata %s, was %s", i, e.Key, was.Key)
				}
			}
			for k, tensor := range part.Tensors {
				was := from.Tensors[k]
				shape, data := was.Shape, was.Data
				if strings.Contains(was.Name, "_exps") || strings.Contains(was.Name, "gate_inp") {
					half := len(data) / 2
					shape, data = append([]int{1}, shape[1:]...), data[:half]
					if strings.HasPrefix(was.Name, "blk.0.") {
						data = was.Data[half:]
					}
					changed++
				}
				if tensor.Name != was.Name || tensor.Type != was.Type || !slices.Equal(tensor.Shape, shape) || !bytes.Equal(tensor.Data, data) {
					t.Errorf("part %d: tensor %s of type %v, %v", i, tensor.Name, tensor.Type, tensor.Shape)
				}
			}
		}
		if changed != 8 {
			t.Errorf("%d tensors are of experts", changed)
		}
	}
}

// TestAllExperts checks that a file that keeps all experts is the same to the byte, and what is
// refused.
func TestAllExperts(t *testing.T) {
	ck, dir := mixture(t, 1), t.TempDir()
	res, err := FewerExperts(filepath.Join(dir, "same.gguf"), ck, map[int][]int{0: {0, 1}, 1: {0, 1}}, GGUFOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(res.Files[0])
	if want := modeltest.Mixture().Bytes(); err != nil || !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) { // but for padding at the end
		t.Errorf("%d bytes of %d differ: %v", len(got), len(want), err)
	}
	for want, keep := range map[string]map[int][]int{
		"0 experts": nil, "3 experts": {0: {0, 1, 1}, 1: {0, 1, 1}}, "the same number in every layer": {0: {0}},
	} {
		if _, err := FewerExperts(filepath.Join(dir, "no.gguf"), ck, keep, GGUFOptions{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", keep, err)
		}
	}
	if _, err := FewerExperts(filepath.Join(dir, "no.gguf"), ggufTiny(t, families()["llama"]), nil, GGUFOptions{}); err == nil || !strings.Contains(err.Error(), "has no experts") {
		t.Errorf("a folder: %v", err)
	}
}

// openAny opens a model, also of an unknown family.
func openAny(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}
