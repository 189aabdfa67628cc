package inputs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/imatrix"
)

// TestParseImported: what an importance file lacks is named, and one of another model is refused.
func TestParseImported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "m.gguf")
	runtest.WriteFile(t, path, modeltest.Mixture().Bytes())
	ck, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	c := ck.Config()
	f, experts, inside := &imatrix.File{}, "", 0
	for _, m := range c.Matrices() {
		if !c.Inside(m) {
			continue
		}
		inside++
		e := imatrix.Entry{Tensor: m.Tensor, Sums: slices.Repeat([]float32{6}, m.Count*m.Cols)}
		for i := range m.Count { // the first expert read nothing
			e.Counts = append(e.Counts, float32(2*min(i, 1)))
		}
		if m.Count == 1 {
			e.Counts[0] = 3
		} else {
			experts = m.Name
		}
		f.Entries = append(f.Entries, e)
	}
	squares, lacks, err := parseImatrix("f", f.GGUF(), c)
	if err != nil || len(lacks) > 0 || squares[experts][0][0] != 3 || squares[experts][1][0] != 3 || squares[c.HeadUnit()][0][0] != 1 {
		t.Errorf("%v, %v, experts %v", lacks, err, squares[experts])
	}
	first := f.Entries[0]
	f.Entries = f.Entries[1:]
	if _, lacks, err = parseImatrix("f", f.GGUF(), c); err != nil || !slices.Equal(lacks, []string{first.Tensor}) {
		t.Errorf("without %s: %v, %v", first.Tensor, lacks, err)
	}
	for want, entry := range map[string]imatrix.Entry{
		"no entry for blk":      {Tensor: "blk.99.attn_q.weight", Counts: []float32{1}, Sums: []float32{1}},
		first.Tensor + " has 1": {Tensor: first.Tensor, Counts: []float32{1}, Sums: []float32{1}},
	} {
		other := &imatrix.File{Entries: []imatrix.Entry{entry}}
		if _, _, err := parseImatrix("f", other.GGUF(), c); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v", want, err)
		}
	}
}
