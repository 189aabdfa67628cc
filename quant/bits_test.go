package quant

import (
	"testing"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/obs/obstest"
	"github.com/paretopress/paretopress/internal/packed"
)

// TestBits checks the bits of levels on every architecture.
func TestBits(t *testing.T) {
	for _, c := range []struct {
		level string
		cols  int
		want  string
	}{
		{"gptq-3b-g32", 80, "e18eb628feeeb86e"},
		{"gptq-4b-gall-sym", 80, "2d8bc2f5fb0f4b31"},
		{"rtn-2b-g16", 80, "ac8b2fe92617cdd9"},
		{"cd-3b-g32", 80, "6337fed663f6b1e7"},
		{"cd-iq2_xxs", 256, "af5fc210e5164e6b"},
		{"cd-iq1_m", 256, "322d2df90fd11ea6"},
	} {
		spec, err := Parse(c.level)
		if err != nil {
			t.Fatal(err)
		}
		if got := obstest.Digest(t, obs.FirstEdition, c.cols, spec.Build); got != c.want {
			t.Errorf("%s: %s, want %s", c.level, got, c.want)
		}
	}
}

// TestGGMLBits does the same for ggml types, with digests for plain rounding, with importances and
// with feedback.
func TestGGMLBits(t *testing.T) {
	want := map[packed.GGMLType][3]string{
		packed.Q4_0:   {"f5d79eee926e99c6", "35447161855f50d9", "24f62838848b01b3"},
		packed.Q4_1:   {"6032c2c7ecb09c85", "478f81e88bb8a7e3", "7400a91a22504682"},
		packed.Q5_0:   {"74d2eac998382b62", "ceae40f2b5c3a8d9", "b70b8e6c95144e0b"},
		packed.Q5_1:   {"44494c7dac45bbfb", "0c1b4ce35fb12198", "88896ce6a739a355"},
		packed.Q8_0:   {"cb859fce506015f3", "a819aaf3be3669a7", "7bcc40d13c351874"},
		packed.Q2K:    {"9be1003546d23b26", "027ebf78581f157d", "a9af82024e67362f"},
		packed.Q3K:    {"cb99cf1b5e1d9d13", "6da27635b1f3dcc5", "669124be3c1b0d82"},
		packed.Q4K:    {"f0f618aaea6f8b79", "fb8d982a289cc2aa", "9870ae9cca76e65e"},
		packed.Q5K:    {"417a68d8636ea139", "aaf6b5f8d77d0278", "ceb15490e8421553"},
		packed.Q6K:    {"53a4acd80c53e03c", "b1b0ddc50c7b1b2e", "c2977c709a0ed806"},
		packed.IQ4NL:  {"7d002277865874e6", "4b1edd0afc8b66f3", "424042b00dab0354"},
		packed.IQ2XXS: {"f647485e2815a82a", "c4be4d7d5e9a8bca", "fc88162a4f367f17"},
		packed.IQ2XS:  {"394119ec6db664e7", "1d6cf39430210f21", "14c1077862da446a"},
		packed.IQ2S:   {"db7995b232e74c51", "9e010339378de8cb", "0bc8b27bf3236cfd"},
		packed.IQ1S:   {"6f26afce304c928e", "4b56c081ec418f22", "225e77ceeed1a718"},
		packed.IQ1M:   {"bff49dc3475ae15d", "d205bcfa05c4be34", "581acb65c28631aa"},
		packed.IQ3XXS: {"e67c0eecb1ade033", "afe75fa0dc8b37fe", "23b70992d68cec40"},
		packed.IQ3S:   {"eac462ed17e0aa21", "a5309e730e111e40", "99d02e36f0e7aa35"},
		packed.IQ4XS:  {"240ce0081c5f269e", "8d5a523f12465602", "d346f3dd28381800"},
		packed.TQ1_0:  {"860d358ffba26291", "e16d98fbc5f0ae16", "2b274a42d71926b5"},
		packed.TQ2_0:  {"7b27046c70d9243e", "f697962f0e4a9c99", "a65de3543d084451"},
		packed.NVFP4:  {"1ff01ebb6b0e7d76", "c003b982d4be6598", "4402d6ec8ee0e8ae"},
		packed.MXFP4:  {"2242ec9a2b14dff5", "fcdb3574a55b17cf", "c88e59111e572679"},
	}
	eachType(t, func(t *testing.T, typ packed.GGMLType) {
		for i, method := range []string{"", "imatrix-", "gptq-"} {
			spec, err := Parse(method + typ.String())
			if err != nil {
				t.Fatal(err)
			}
			if got := obstest.Digest(t, obs.FirstEdition, 256, spec.Build); got != want[typ][i] {
				t.Errorf("%v: %s, want %s", spec, got, want[typ][i])
			}
		}
	})
}

// TestCodebookBits holds the levels that a run builds of the types with a codebook, with the full
// and with the brief search for scales. Stored runs resume only if these stay the same.
func TestCodebookBits(t *testing.T) {
	want := map[packed.GGMLType][2]string{
		packed.IQ1M:   {"83a4a3cd2a1c358d", "83a4a3cd2a1c358d"},
		packed.IQ1S:   {"4eba29137b1bb04e", "4eba29137b1bb04e"},
		packed.IQ2S:   {"26ab6cdc82b055d7", "e717107781e21ca5"},
		packed.IQ2XS:  {"4c3203df78175b8f", "0574fe49ba5773ba"},
		packed.IQ2XXS: {"a059a1fcff521b02", "efd9ee0097a5103c"},
		packed.IQ3S:   {"67ed11d5cc6da0db", "ef655740618289b2"},
		packed.IQ3XXS: {"a0257c6f34f10bb0", "7e6b2f380390c3cc"},
	}
	eachCodebook(t, func(t *testing.T, typ packed.GGMLType, _ *packed.GGMLCodebook) {
		for i, brief := range []bool{false, true} {
			build := func(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
				f.Brief = brief
				return parseAndBuild("cd-"+typ.String(), awkwardRows(w, cols), rows-5, cols, f)
			}
			got := obstest.Digest(t, obs.SecondEdition, 512, build)
			if got != want[typ][i] {
				t.Errorf("brief search %v: %s, want %s", brief, got, want[typ][i])
			}
		}
	})
}

// awkwardRows gives the first rows of a matrix the shapes that are special cases in a search for
// scales, and makes most others bell-shaped. It drops 5 rows, so that the last panel is not full.
func awkwardRows(w []float32, cols int) []float32 {
	w = w[:len(w)-5*cols]
	for i, x := range w {
		switch row, col := i/cols, i%cols; {
		case row == 0, row == 1 && col < superSize, row == 2 && col/32%3 == 0, row == 3 && col%5 != 0:
			w[i] = 0
		case row == 4: // All weights have nearly the same size.
			w[i] = float32(1-col%3%2*2) + x
		case row == 5: // Many points are equally near.
			w[i] = float32(int(x * 16))
		case row == 6: // The scale is subnormal.
			w[i] = x / (1 << 10)
		case row == 7: // The scale underflows.
			w[i] = x / (1 << 30)
		case row == 8 && col%100 == 0:
			w[i] = 500 * x
		case row > 12:
			w[i] = x * max(x, -x)
		}
	}
	return w
}

// TestOtherBits does the same for levels with grids of their own.
func TestOtherBits(t *testing.T) {
	for _, c := range []struct {
		level builder
		want  string
	}{
		{Squeeze{bits: 3}, "b6fd827785a23356"},
		{Squeeze{bits: 4, outliers: 100}, "db8d7138a10de656"},
		{Lean{3}, "584d6d825e53524a"},
		{NUPES{packed.Layout{Bits: 3, Group: 32}}, "d36e0263c10a7d8e"},
		{BFP{packed.Layout{Bits: 4, Group: 16}}, "968a90c6d4b50fc2"},
		{DGQ{packed.Layout{Bits: 4, Group: 32}}, "8a93142f7c28fd3c"},
		{E5M2{}, "11da7f9a672aa89c"},
		{BitsAndBytes{"nf4"}, "7c26b923f7137431"},
		{BitsAndBytes{"fp4"}, "90c5725db5c1a261"},
	} {
		if got := obstest.Digest(t, obs.FirstEdition, 80, c.level.Build); got != c.want {
			t.Errorf("%v: %s, want %s", c.level, got, c.want)
		}
	}
}
