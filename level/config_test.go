package level

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/quant"
)

// shape is a small model, used only for its shapes.
var shape = model.Config{Arch: "llama", Layers: 3, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 128, Vocab: 300, TieEmbeddings: true}

// bits returns the aliases of a bank that declares bits.
func bits(_ string, n int) (string, bool) {
	level, ok := map[int]string{3: "gptq-3b-g64", 4: "gptq-4b-g64"}[n]
	return level, ok
}

// file returns the text of a config file with these levels.
func file(a Assignment) string {
	var b strings.Builder
	for unit, l := range a {
		fmt.Fprintf(&b, "%s: %v\n", unit, l)
	}
	return b.String()
}

// utf16 returns ASCII in UTF-16.
func utf16(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		b.Write([]byte{c, 0})
	}
	return b.String()
}

func TestParseConfig(t *testing.T) {
	for _, c := range []struct {
		name, text string
		aliases    Aliases
		want       map[string]string
	}{
		{name: "empty"},
		{name: "levels", text: "# comment\n\nmodel.layers.0.mlp.down_proj: gptq-3b-g64 # why\n  model.layers.2.self_attn.q_proj :sparsegpt-0.5\r\nmodel.layers.1.self_attn: drop\n",
			want: map[string]string{"model.layers.0.mlp.down_proj": "gptq-3b-g64", "model.layers.2.self_attn.q_proj": "sparsegpt-0.50", "model.layers.1.self_attn": "drop"}},
		{name: "ggml's types", text: "model.layers.0.mlp.down_proj: q4_0\nmodel.layers.1.mlp.up_proj: imatrix-iq4_nl\nmodel.layers.1.mlp.gate_proj: gptq-mxfp4",
			want: map[string]string{"model.layers.0.mlp.down_proj": "q4_0", "model.layers.1.mlp.up_proj": "imatrix-iq4_nl", "model.layers.1.mlp.gate_proj": "gptq-mxfp4"}},
		{name: "widths", text: "model.layers.1.mlp.down_proj: q8_0\nmodel.layers.1.mlp: width-96\nmodel.layers.0.mlp: width-128\nmodel.layers.1.mlp.up_proj: drop",
			want: map[string]string{"model.layers.1.mlp.down_proj": "q8_0", "model.layers.1.mlp": "width-96", "model.layers.0.mlp": "width-128", "model.layers.1.mlp.up_proj": "drop"}},
		{name: "groups", text: "model.layers.1.self_attn.o_proj: q8_0\nmodel.layers.1.self_attn: groups-1\nmodel.layers.0.self_attn: groups-2",
			want: map[string]string{"model.layers.1.self_attn.o_proj": "q8_0", "model.layers.1.self_attn": "groups-1", "model.layers.0.self_attn": "groups-2"}},
		{name: "embeddings", text: "model.embed_tokens: q8_0\n", want: map[string]string{"model.embed_tokens": "q8_0"}},
		{name: "integers", text: "model.layers.0.self_attn.v_proj: 3\nmodel.layers.1.mlp.up_proj: 4", aliases: bits,
			want: map[string]string{"model.layers.0.self_attn.v_proj": "gptq-3b-g64", "model.layers.1.mlp.up_proj": "gptq-4b-g64"}},
		{name: "list for llama-quantize", text: `^blk\.0\.ffn_up\.weight$=q8_0` + "\nblk.0.ffn_up=q4_0\nattn_(k|v)=Q5_0\ntoken_embd=f16\n", want: map[string]string{"model.layers.0.mlp.up_proj": "q8_0",
			"model.layers.0.self_attn.k_proj": "q5_0", "model.layers.0.self_attn.v_proj": "q5_0", "model.layers.1.self_attn.k_proj": "q5_0", "model.layers.1.self_attn.v_proj": "q5_0",
			"model.layers.2.self_attn.k_proj": "q5_0", "model.layers.2.self_attn.v_proj": "q5_0"}},
		{name: "drop file", text: "none\nattn+mlp\nmlp\n",
			want: map[string]string{"model.layers.1.self_attn": "drop", "model.layers.1.mlp": "drop", "model.layers.2.mlp": "drop"}},
		{name: "names of tensors", text: "blk.0.ffn_up.weight: q8_0\nblk.1.attn_k: q4_0\ntoken_embd.weight: q5_0", want: map[string]string{"model.layers.0.mlp.up_proj": "q8_0",
			"model.layers.1.self_attn.k_proj": "q4_0", "model.embed_tokens": "q5_0"}},
		{name: "a block of Markdown", text: "```\nmodel.layers.1.mlp: drop\n```\n", want: map[string]string{"model.layers.1.mlp": "drop"}},
		{name: "byte order mark", text: "\ufeffmodel.layers.1.mlp: dense"},
		{name: "UTF-16 of Windows", text: "\xff\xfe" + utf16("model.layers.1.mlp: drop\r\n"), want: map[string]string{"model.layers.1.mlp": "drop"}},
		{name: "types as files of llama.cpp are called", text: "model.layers.0.mlp.up_proj: Q5_0\nmodel.layers.1.mlp.up_proj: IQ4_NL\nmodel.layers.2.mlp.up_proj: GPTQ-Q8_0",
			want: map[string]string{"model.layers.0.mlp.up_proj": "q5_0", "model.layers.1.mlp.up_proj": "iq4_nl", "model.layers.2.mlp.up_proj": "gptq-q8_0"}},
		{name: "a long comment", text: "# " + strings.Repeat("why ", 1<<16) + "\nmodel.layers.1.mlp: drop", want: map[string]string{"model.layers.1.mlp": "drop"}},
	} {
		got, err := ParseConfig("c.txt", []byte(c.text), shape, c.aliases)
		if err != nil || fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: %v, %v; want %v", c.name, got, err, c.want)
		}
		again, err := ParseConfig("c.txt", []byte(file(got)), shape, nil)
		if err != nil || !maps.Equal(again, got) {
			t.Errorf("%s: written and read: %v, %v", c.name, again, err)
		}
	}
}

func TestParseConfigErrors(t *testing.T) {
	for _, c := range []struct {
		text    string
		aliases Aliases
		want    []string
	}{
		{text: "model.layers.3.mlp: drop", want: []string{"c.txt:1:", "model.layers.3.mlp"}},
		{text: "\nlm_head: rtn-4b-g64", want: []string{"c.txt:2:", "lm_head"}},
		{text: "model.layers.0.mlp: drop\nmodel.layers.0.mlp: dense", want: []string{"c.txt:2:", "on line 1"}},
		{text: "model.layers.0.mlp: rtn-4b-g64", want: []string{"c.txt:1:", "dense or drop"}},
		{text: "model.layers.0.mlp.up_proj: rtn-40b-g64", want: []string{"c.txt:1:", "40"}},
		{text: "model.layers.0.mlp.up_proj: random-0.5", want: []string{"c.txt:1:", `unknown level "random-0.5"`}},
		{text: "model.layers.0.mlp.up_proj: q4_z", want: []string{"c.txt:1:", `unknown level "q4_z"`, "q4_K, q5_K", "iq4_nl"}},
		{text: "model.layers.0.mlp.up_proj: q4_K-sym", want: []string{"c.txt:1:", `level "q4_K-sym"`}},
		{text: "model.layers.0.mlp.up_proj: imatrix-4b", want: []string{"c.txt:1:", `level "imatrix-4b"`}},
		{text: "\nmodel.layers.2.mlp.up_proj: imatrix-q4_K",
			want: []string{"c.txt:2:", "model.layers.2.mlp.up_proj: quant: imatrix-q4_K needs rows of a multiple of 256 weights, not 64"}},
		{text: "\nmodel.layers.0.mlp: width-129", want: []string{"c.txt:2:", "model.layers.0.mlp", "128 channels", "width-129"}},
		{text: "model.layers.0.mlp: width-0", want: []string{"c.txt:1:", "width-0"}},
		{text: "model.layers.0.mlp: width-64+q8_0", want: []string{"c.txt:1:", "dense or drop", "width-1024"}},
		{text: "model.layers.0.self_attn: width-64", want: []string{"c.txt:1:", "self_attn can be dense or drop, or have fewer KV heads as in groups-2, not width-64"}},
		{text: "\nmodel.layers.0.self_attn: groups-3", want: []string{"c.txt:2:", "2 KV heads", "groups-3"}},
		{text: "model.layers.0.self_attn: groups-0", want: []string{"c.txt:1:", "groups-0", "KV heads"}},
		{text: "model.layers.0.mlp: groups-1", want: []string{"c.txt:1:", "dense or drop", "not groups-1"}},
		{text: "model.layers.0.self_attn.q_proj: groups-1", want: []string{"c.txt:1:", "groups levels apply to attention"}},
		{text: "model.layers.0.self_attn: groups-1\nmodel.layers.0.self_attn.o_proj: q4_K", want: []string{"c.txt:2:", "multiple of 256 weights, not 32"}},
		{text: "model.layers.0.self_attn: groups-1\nmodel.layers.0.self_attn.q_proj: gptq-3b-g64", want: []string{"c.txt:2:", "groups-1+gptq-3b-g64", "calibrat"}},
		{text: "model.layers.0.mlp.up_proj: width-64", want: []string{"c.txt:1:", "apply to an MLP"}},
		{text: "model.layers.0.mlp.up_proj: width-64+q8_0", want: []string{"c.txt:1:", "apply to an MLP"}},
		{text: "model.layers.0.mlp.up_proj: width-64+drop", want: []string{"c.txt:1:", "not with drop"}},
		{text: "model.layers.0.mlp.up_proj: width-64+width-32", want: []string{"c.txt:1:", "not with width-32"}},
		{text: "model.embed_tokens: width-64", want: []string{"c.txt:1:", "apply to an MLP"}},
		{text: "model.layers.0.mlp: width-72\nmodel.layers.0.mlp.down_proj: q8_0", want: []string{"c.txt:2:", "model.layers.0.mlp.down_proj", "multiple of 32 weights, not 72"}},
		{text: "model.layers.0.mlp.down_proj: q8_0\nmodel.layers.0.mlp: width-72", want: []string{"c.txt:1:", "multiple of 32 weights, not 72"}},
		{text: "model.layers.0.mlp: width-64\nmodel.layers.0.mlp.up_proj: gptq-3b-g64", want: []string{"c.txt:2:", "model.layers.0.mlp.up_proj", "width-64+gptq-3b-g64", "calibrat"}},
		{text: "model.embed_tokens: int8+a8", want: []string{"c.txt:1:", "model.embed_tokens cannot be int8+a8"}},
		{text: "model.layers.0.mlp: int8+a8", want: []string{"c.txt:1:", "dense or drop"}},
		{text: "model.layers.0.mlp.up_proj: q8_0+a8", want: []string{"c.txt:1:", "int8+a8", "not work with q8_0"}},
		{text: "model.embed_tokens: drop", want: []string{"c.txt:1:", "model.embed_tokens cannot be dropped"}},
		{text: "model.layers.0.mlp.up_proj: magnitude-0.5+rtn-4b-g64", want: []string{"c.txt:1:", "want a pattern"}},
		{text: "model.layers.0.mlp.up_proj: rtn-4b-g64+magnitude-0.5", want: []string{"c.txt:1:", "only a width"}},
		{text: "model.layers.0.mlp.up_proj: magnitude-2:4+gptq-4b-g64", want: []string{"c.txt:1:", "more calibration"}},
		{text: "model.layers.0.mlp.up_proj: sparsegpt-2:4+q4_K", want: []string{"c.txt:1:", "rtn and gptq"}},
		{text: "model.layers.0.mlp.up_proj: sparsegpt-8:16+gptq-4b-g8", want: []string{"c.txt:1:", "not a multiple"}},
		{text: "model.layers.0.mlp.up_proj: 3", want: []string{"c.txt:1:", "--bank"}},
		{text: "model.layers.0.mlp.up_proj: 7", aliases: bits, want: []string{"c.txt:1:", "no level 7"}},
		{text: "blk.9.ffn_up=q8_0", want: []string{"c.txt:1:", "no matrix", "blk.9.ffn_up"}},
		{text: "ffn_(=q8_0", want: []string{"c.txt:1:", "regular expression"}},
		{text: "ffn_up=q9_9", want: []string{"c.txt:1:", "q9_9"}},
		{text: "none\nattn\n", want: []string{"c.txt:", "2 lines", "3 blocks"}},
		{text: "none\nmodel.layers.0.mlp: drop\nmlp", want: []string{"c.txt:2:"}},
		{text: "model.layers.0.mlp: drop\nnone", want: []string{"c.txt:2:", `"none"`}},
		{text: "all", want: []string{"c.txt:1:", `"all"`}},
		{text: strings.Repeat("x", 1<<17), want: []string{"c.txt is not a file of levels", "but a text"}},
		{text: "model.layers.0.mlp: " + strings.Repeat("x", 1<<17), want: []string{"c.txt:1:", "xxx…"}},
		{text: "{\"model.layers.0.mlp\": \"drop\"}", want: []string{"c.txt is not a file of levels", "JSON"}},
		{text: "model: x.gguf\ntext: corpus.txt\n", want: []string{"c.txt is not a file of levels", "job file"}},
		{text: "GGUF\x03\x00\x00\x00", want: []string{"c.txt: ", "a GGUF model file"}},
	} {
		_, err := ParseConfig("c.txt", []byte(c.text), shape, c.aliases)
		if err == nil || slices.ContainsFunc(c.want, func(part string) bool { return !strings.Contains(err.Error(), part) }) {
			t.Errorf("%.60q: %v; want it to say %q", c.text, err, c.want)
		}
	}
}

func FuzzParseConfig(f *testing.F) {
	f.Add("model.layers.0.mlp.down_proj: gptq-3b-g64 # why\n")
	f.Add("none\nattn+mlp\nmlp\n")
	f.Add("model.layers.0.mlp.up_proj: 4")
	f.Add("model.layers.0.mlp: width-64\nmodel.layers.0.mlp.up_proj: q8_0")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseConfig("c.txt", []byte(text), shape, bits)
		if err != nil {
			return
		}
		again, err := ParseConfig("c.txt", []byte(file(got)), shape, nil)
		if err != nil || !maps.Equal(again, got) {
			t.Errorf("%q: %v comes back as %v, %v", text, got, again, err)
		}
	})
}

// TestExpand checks that the modules of a sub-block get its width or groups.
func TestExpand(t *testing.T) {
	const mlp = "model.layers.0.mlp"
	assign := func(names map[string]string) Assignment {
		a, err := ParseAssignment(names)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	in := assign(map[string]string{mlp: "width-32", mlp + ".down_proj": "q8_0", mlp + ".up_proj": "drop", "model.layers.1.mlp": "width-16",
		"model.layers.2.mlp": "drop", "model.layers.1.self_attn.q_proj": "q4_0", "model.layers.1.mlp.up_proj": "dense",
		"model.layers.2.self_attn": "groups-1", "model.layers.2.self_attn.k_proj": "q8_0"})
	before := maps.Clone(in)
	want := assign(map[string]string{mlp + ".gate_proj": "width-32", mlp + ".up_proj": "drop", mlp + ".down_proj": "width-32+q8_0",
		"model.layers.1.mlp.gate_proj": "width-16", "model.layers.1.mlp.up_proj": "width-16", "model.layers.1.mlp.down_proj": "width-16",
		"model.layers.2.mlp": "drop", "model.layers.1.self_attn.q_proj": "q4_0",
		"model.layers.2.self_attn.q_proj": "groups-1", "model.layers.2.self_attn.k_proj": "groups-1+q8_0",
		"model.layers.2.self_attn.v_proj": "groups-1", "model.layers.2.self_attn.o_proj": "groups-1"})
	if got := in.Expand(); !maps.Equal(got, want) || !maps.Equal(got.Expand(), want) || !maps.Equal(in, before) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestParse(t *testing.T) {
	for _, name := range []string{"", "width", "width-", "width-0", "width--1", "width-+1", "width-01", "width-1.5", "width-99999999999999999999", "widths-1",
		"1024", "ggml", "dense-1", "drop-2", "q4_K+q8_0", "width-8+width-4", "width-8+drop", "width-8+", "width-8+groups-1", "groups", "groups-0", "rtn", "magnitude",
		"+a8", "a8", "dense+a8", "drop+a8", "width-8+a8", "int8+a8+a8", "int8+a4", "gptq-q4_K+a8", "squeeze-3b+a8", "magnitude-0.5+a8"} {
		if l, err := Parse(name); err == nil {
			t.Errorf("%q reads as %v", name, l)
		}
	}
}

// TestInputs checks levels that round their inputs.
func TestInputs(t *testing.T) {
	for name, want := range map[string]struct {
		inputs  model.Rounding
		weights string
	}{
		"int8+a8":             {quant.ActivationsINT8, "int8"},
		"fp8+a8":              {quant.ActivationsFP8, "fp8"},
		"gptq-4b-g128-sym+a8": {quant.ActivationsINT8, "gptq-4b-g128-sym"},
		"width-8+int8+a8":     {quant.ActivationsINT8, "width-8+int8"},
		"int8":                {nil, "int8"},
		"width-8":             {nil, "width-8"},
	} {
		l, err := Parse(name)
		if err != nil || l.String() != name || l.Inputs(nil) != want.inputs || l.RoundsInputs() != (want.inputs != nil) || l.Weights().String() != want.weights || l.Bytes(3, 64) != l.Weights().Bytes(3, 64) {
			t.Errorf("%s reads as %v, inputs %v, weights %v, %v", name, l, l.Inputs(nil), l.Weights(), err)
		}
	}
}

// TestLoadedInputs checks for which levels with inputs of 8 bits runtimes have kernels.
func TestLoadedInputs(t *testing.T) {
	for name, loaded := range map[string]bool{"int8+a8": true, "fp8+a8": true, "gptq-4b-g128-sym+a8": true, "rtn-8b-gall-sym+a8": true,
		"gptq-4b-g128+a8": false, "rtn-8b-g32-sym+a8": false, "rtn-8b-g32-sym": true, "dgq-4b-g128+a8": false} {
		if l, err := Parse(name); err != nil || (l.Loaded() != "") != loaded {
			t.Errorf("%s is loaded by %q, %v", name, l.Loaded(), err)
		}
	}
}

// TestVersions checks the versions that the banks of the first releases recorded: any other text
// would invalidate them. New banks must differ, since their levels do.
func TestVersions(t *testing.T) {
	first := "magnitude/1 sparsegpt/2 wanda/1 rtn/1 gptq/2 ggml/2 int8/1 fp8/1"
	if got := VersionsIn(FirstEdition, nil); got != first {
		t.Errorf("%s, want %s", got, first)
	}
	cd, err := Parse("cd-q4_K")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := VersionsIn(FirstEdition, []Level{cd}), "magnitude/1 sparsegpt/2 wanda/1 rtn/1 gptq/2 cd/2 ggml/2 int8/1 fp8/1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	second := "magnitude/1 sparsegpt/3 wanda/1 rtn/1 gptq/3 cd/3 ggml/2 int8/1 fp8/1"
	if got := VersionsIn(SecondEdition, []Level{cd}); got != second {
		t.Errorf("%s, want %s", got, second)
	}
	pruned, err := Parse("sparsegpt-0.50")
	if err != nil {
		t.Fatal(err)
	}
	for versions, want := range map[string]Edition{
		first: FirstEdition, "samples/1 " + first: FirstEdition, second: SecondEdition, Versions(nil): SecondEdition,
		Versions([]Level{cd, {}}): ThirdEdition, Versions([]Level{cd, pruned}): SecondEdition,
	} {
		if got := EditionOf(versions); got != want {
			t.Errorf("%s: edition %d, want %d", versions, got, want)
		}
	}
}
