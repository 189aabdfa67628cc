package collection

import (
	"strings"
	"testing"
)

func TestParseSizes(t *testing.T) {
	for list, want := range map[string]string{
		"q4_k_m, Q2_K,Q4_K_M": "Q4_K_M Q2_K", "4.5 gb,4.5G,700kb,2gib": "4.5GB 700kB 2GiB",
		"Q4_K_X": "", "": "", "Q2_K,": "", "4,5GB": "", "4000000": "", "0GB": "", "1.2.3GB": "", "../4GB": "",
	} {
		sizes, err := ParseSizes(list)
		if got := strings.Join(sizes, " "); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", list, got, err, want)
		}
	}
}

func TestPatternCheck(t *testing.T) {
	for p, want := range map[Pattern]string{
		DefaultPattern: "", "{size}.gguf": "", "{model}.i1-{size}.gguf": "",
		"{model}.gguf": "no {size}", "a/{size}.gguf": "path", `a\{size}.gguf`: "path", "{name}-{size}.gguf": "braces", "{size}.bin": ".gguf",
		".{size}.gguf": "begin", "a b-{size}.gguf": "only", "{size}-00001-of-00002.gguf": "part",
	} {
		if err := p.Check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", p, err, want)
		}
	}
}

func TestModelName(t *testing.T) {
	for source, want := range map[string]string{
		"Qwen3-8B": "Qwen3-8B", "m-BF16.gguf": "m", "m.Q8_0.gguf": "m", "m-q4_k_m.gguf": "m", "m-f16-00001-of-00002.gguf": "m",
		"m-fp16": "m-fp16", ".my model (new)": "my-model-new", "模型": "模型",
		"Mode\u0300le": "Modèle", "हिन्दी मॉडल": "हिन्दी-मॉडल", "Модель（7B）.gguf": "Модель-7B", "❤️": "model",
		"m-mtp": "m-MTP", "m-mtp-imatrix-f16.gguf": "m-MTP-IMATRIX", "eagle3-m": "EAGLE3-m", "mtpx": "mtpx",
	} {
		if got := ModelName(source); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}

func TestCollectionsKeepTheirNames(t *testing.T) {
	m := Manifest{Recipe: Recipe{Pattern: DefaultPattern}}
	for _, c := range []struct{ had, want, skipped string }{{"", "m-MTP", ""}, {"other", "m-MTP", ""}, {"m-mtp", "m-mtp", "mtp-"}} {
		m.Base.Name = c.had
		if m.Base.Name = m.NameFor("m-mtp"); m.Base.Name != c.want || m.SkippedFor() != c.skipped {
			t.Errorf("%+v: %s, skipped for %q", c, m.Base.Name, m.SkippedFor())
		}
	}
}

func TestCollectionsKeepTheirASCIINames(t *testing.T) {
	m := Manifest{Recipe: Recipe{Base: Base{Name: "7B", Ref: "模型-7B"}}}
	if got := m.NameFor(m.Base.Ref); got != "7B" {
		t.Errorf("got %q, want the published name 7B", got)
	}
}
