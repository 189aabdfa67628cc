package export

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// mixture writes a tiny mixture of experts in a number of files, and opens it.
func mixture(t *testing.T, parts int) *model.Checkpoint {
	t.Helper()
	path := filepath.Join(t.TempDir(), "m.gguf")
	files := []*modeltest.GGUF{modeltest.Mixture()}
	if parts > 1 {
		files = files[0].Parts(parts)
	}
	for i, f := range slices.Backward(files) { // the last path is that of the first
		if parts > 1 {
			path = gguf.PartName(filepath.Join(filepath.Dir(path), "m"), i, parts)
		}
		if err := os.WriteFile(path, f.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return openAny(t, path)
}

// TestRoundGGUF checks that a model of an unknown family gets other types for the matrices that are
// named, and that all else of its files stays, in one file and in several.
func TestRoundGGUF(t *testing.T) {
	levels, err := level.ParseConfig("levels", []byte("blk.0.ffn_down_exps.weight: q4_K\nblk.1.attn_q.weight: iq4_nl\noutput.weight: q6_K\n"), mixture(t, 1).Config(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, count := range []int{1, 3} {
		ck, out := mixture(t, count), filepath.Join(t.TempDir(), "out.gguf")
		res, err := RoundGGUF(out, ck, levels, GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if size, err := RoundedBytes(ck, levels, GGUFOptions{}); err != nil || size != res.Bytes || len(res.Files) != count || res.Architecture != "qwen3moe" {
			t.Errorf("%d files of %d bytes, %s; said to be %d, %v", len(res.Files), res.Bytes, res.Architecture, size, err)
		}
		got, err := model.OpenAny(res.Files[0])
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = got.Close() }()
		for i, part := range got.Parts() {
			from := ck.Parts()[i]
			for k, e := range part.Metadata {
				if was := from.Metadata[k]; e.Key != was.Key || !bytes.Equal(e.Value, was.Value) && e.Key != "general.file_type" {
					t.Errorf("part %d: metadata %s, was %s", i, e.Key, was.Key)
				}
			}
			for k, tensor := range part.Tensors {
				was := from.Tensors[k]
				l, ok := levels[was.Name]
				if tensor.Name != was.Name || !slices.Equal(tensor.Shape, was.Shape) || !ok && (tensor.Type != was.Type || !bytes.Equal(tensor.Data, was.Data)) {
					t.Errorf("part %d: tensor %s %v differs from %s", i, tensor.Name, tensor.Shape, was.Name)
				}
				if !ok {
					continue
				}
				w, err := model.Dense(ck, was.Name) // the level, built from all rows at once
				if err != nil {
					t.Fatal(err)
				}
				x := model.Decode(w)
				want, err := l.Build(x.Data, x.Rows, x.Cols, nil)
				if err != nil || !bytes.Equal(tensor.Data, want.(*packed.GGML).Data()) {
					t.Errorf("part %d: %s is not %v: %v", i, was.Name, l, err)
				}
			}
		}
	}
}

// TestRoundGGUFNothing checks that a file without levels is copied to the byte, and that one file
// is split as asked.
func TestRoundGGUFNothing(t *testing.T) {
	ck, dir := mixture(t, 1), t.TempDir()
	res, err := RoundGGUF(filepath.Join(dir, "same.gguf"), ck, nil, GGUFOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(res.Files[0])
	if want := modeltest.Mixture().Bytes(); err != nil || !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) { // but for padding at the end
		t.Errorf("%d bytes of %d differ: %v", len(got), len(want), err)
	}
	res, err = RoundGGUF(filepath.Join(dir, "split.gguf"), ck, nil, GGUFOptions{Split: 1_000_000})
	if err != nil || len(res.Files) != 3 {
		t.Fatalf("%v, %v", res.Files, err)
	}
	again, err := model.OpenAny(res.Files[2])
	if err != nil || again.Config().Parameters() != ck.Config().Parameters() {
		t.Errorf("read from its last part: %v", err)
	}
	_ = again.Close()
}

// TestRoundGGUFRefuses checks levels that the list of matrices does not carry.
func TestRoundGGUFRefuses(t *testing.T) {
	ck := mixture(t, 1)
	for text, want := range map[string]string{
		"blk.0.attn_q.weight: gptq-q4_K":         "ggml's quantization types without calibration",
		"blk.0.attn_q.weight: magnitude-0.50":    "ggml's quantization types without calibration",
		"blk.0.attn_q.weight: drop":              "ggml's quantization types without calibration",
		"blk.0.ffn_gate_inp.weight: q8_0":        `no module or sub-block "blk.0.ffn_gate_inp.weight"`,
		"blk.0.ffn: drop":                        `no module or sub-block "blk.0.ffn"`,
		"blk.0.attn_q.weight: width-32+q8_0":     "cannot be pruned individually",
		`.*=q4_K` + "\nblk.0.ffn_x.weight: q8_0": "no module",
	} {
		levels, err := level.ParseConfig("levels", []byte(text), ck.Config(), nil)
		if err == nil {
			_, err = RoundedBytes(ck, levels, GGUFOptions{})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// TestGGUFListed writes a candidate whose levels are made already, as a search has them, of the
// size that was said before.
func TestGGUFListed(t *testing.T) {
	for _, count := range []int{1, 2} {
		ck, unit := mixture(t, count), "blk.1.ffn_up_exps.weight"
		sizes, err := GGUFBytes(ck, nil, GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		bytes := sizes.Fixed
		for _, u := range sizes.Units() {
			n := sizes.Assigned(u)
			if u == unit {
				if n, err = sizes.Unit(u, packed.Q5K); err != nil {
					t.Fatal(err)
				}
			}
			bytes += n
		}
		w, err := model.Dense(ck, unit)
		if err != nil {
			t.Fatal(err)
		}
		l, err := level.Parse("q5_K")
		if err != nil {
			t.Fatal(err)
		}
		x := model.Decode(w)
		made, err := l.Build(x.Data, x.Rows, x.Cols, nil)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		res, err := GGUF(filepath.Join(dir, "a.gguf"), ck, model.Variant{unit: {Name: "q5_K", Weights: made}}, GGUFOptions{})
		if err != nil || res.Bytes != bytes || len(res.Files) != count {
			t.Errorf("%d files of %d bytes, want %d: %v", len(res.Files), res.Bytes, bytes, err)
		}
		same, err := RoundGGUF(filepath.Join(dir, "b.gguf"), ck, level.Assignment{unit: l}, GGUFOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for i := range same.Files {
			a, _ := os.ReadFile(res.Files[i])
			b, err := os.ReadFile(same.Files[i])
			if err != nil || !slices.Equal(a, b) {
				t.Errorf("%s differs from %s: %v", res.Files[i], same.Files[i], err)
			}
		}
		if _, err := GGUFBytes(ck, model.Variant{unit: {Name: "drop"}}, GGUFOptions{}); err == nil || !strings.Contains(err.Error(), "cannot be drop") {
			t.Errorf("dropped: %v", err)
		}
	}
}
