package model

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
)

func byteTensor(name, dtype string, shape []int, pattern ...byte) Tensor {
	data := slices.Repeat(pattern, elements(shape))[:elements(shape)]
	return Tensor{Name: name, Type: dtype, Shape: shape, kind: notDecoded, data: data}
}

func floatTensor(name string, shape []int, pattern ...float32) Tensor {
	var bits []uint32
	for _, x := range pattern {
		bits = append(bits, math.Float32bits(x))
	}
	return wordTensor(name, "F32", shape, bits...)
}

// quantizedCase is a module x with its settings, and what must be read from them.
type quantizedCase struct {
	config  string            // the members of quantization_config; "" for none
	files   map[string]string // beside config.json
	tensors []Tensor
	want    map[[2]int]float32 // weights by row and column
	warning string             // a part of the only warning; "" for none
}

func (test quantizedCase) run(t *testing.T) {
	files := fstest.MapFS{}
	for name, content := range test.files {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}
	c := &Checkpoint{tensors: byName(test.tensors), folder: func(name string) (*file, error) {
		data, err := files.ReadFile(name)
		return &file{name: name, data: data}, err
	}}
	config := `{}`
	if test.config != "" {
		config = `{"quantization_config":{` + test.config + `}}`
	}
	require.NoError(t, c.decompress([]byte(config)))
	require.Len(t, c.tensors, 1, "all parts become one tensor")
	require.NotEmpty(t, c.Quantization())
	w := c.tensors["x.weight"]
	require.NoError(t, w.Check())
	all := Decode(w.Weights()).Data
	for at, want := range test.want {
		require.Equal(t, want, all[at[0]*w.Cols()+at[1]], "row and column %v", at)
	}
	if test.warning == "" {
		require.Empty(t, c.lost)
	} else {
		require.Contains(t, strings.Join(c.lost, "\n"), test.warning)
	}
}

func compressedLabel(weights ...string) string {
	for i, w := range weights {
		weights[i] = `"` + string(rune('a'+i)) + `":{"weights":{` + w + `}}`
	}
	return `"quant_method":"compressed-tensors","config_groups":{` + strings.Join(weights, ",") + `}`
}

func TestScaledWeightsOpenUnderEveryLabel(t *testing.T) {
	const (
		two    = 0x40 // in E4M3
		blocks = `"type":"float","num_bits":8,"strategy":"block","block_structure":[16,48]`
		nvfp4  = `"type":"float","num_bits":4,"strategy":"tensor_group","group_size":16`
		int4   = `"type":"int","num_bits":4,"strategy":"group","group_size":4`
	)
	type at = map[[2]int]float32
	fp8 := byteTensor("x.weight", "F8_E4M3", []int{24, 64}, two)
	scales := func(shape ...int) Tensor { return floatTensor("x.weight_scale", shape, 1, 2, 3, 4) }
	fp4 := func(name string) Tensor { return byteTensor(name, "U8", []int{2, 16}, 0xf1) } // 0.5 and -6
	fp4Scales := byteTensor("x.weight_scale", "F8_E4M3", []int{2, 2}, 0x38, two)
	exponents := func(shape ...int) Tensor { return byteTensor("x.weight_scale", "U8", shape, 127, 129) }
	packedInts := []Tensor{
		wordTensor("x.weight_packed", "I32", []int{1, 1}, 0x9999999a), scales(1, 2),
		wordTensor("x.weight_shape", "I32", []int{2}, 1, 8),
	}
	for name, test := range map[string]quantizedCase{
		"FP8 in partial blocks, beside another group": {
			config: compressedLabel(nvfp4, blocks), tensors: []Tensor{fp8, scales(2, 2)},
			want: at{{15, 47}: 2, {15, 48}: 4, {16, 47}: 6, {23, 63}: 8},
		},
		"FP8 with one scale": {
			config: compressedLabel(`"type":"float","num_bits":8,"strategy":"tensor"`), tensors: []Tensor{fp8, scales()},
			want: at{{23, 63}: 2},
		},
		"MXFP8": {
			config:  compressedLabel(`"type":"float","num_bits":8,"strategy":"group","group_size":32`),
			tensors: []Tensor{fp8, exponents(24, 2)}, want: at{{5, 31}: 2, {5, 32}: 8},
		},
		"NVFP4 divides by its global scale": {
			config:  compressedLabel(blocks, nvfp4),
			tensors: []Tensor{fp4("x.weight_packed"), fp4Scales, floatTensor("x.weight_global_scale", []int{1}, 4)},
			want:    at{{1, 0}: 0.125, {1, 17}: -3},
		},
		"MXFP4": {
			config:  compressedLabel(`"type":"float","num_bits":4,"strategy":"group","group_size":32`),
			tensors: []Tensor{fp4("x.weight_packed"), exponents(2, 1)}, want: at{{0, 0}: 0.5, {1, 1}: -24},
		},
		"integers in activation order": {
			config:  compressedLabel(int4),
			tensors: append(slices.Clone(packedInts), wordTensor("x.weight_g_idx", "I32", []int{8}, 1, 0)),
			want:    at{{0, 0}: 4, {0, 1}: 1, {0, 7}: 1},
		},
		"bytes with zero points": {
			config: compressedLabel(`"type":"int","num_bits":8,"strategy":"channel"`),
			tensors: []Tensor{
				byteTensor("x.weight", "I8", []int{2, 2}, 5), scales(2, 1), byteTensor("x.weight_zero_point", "I8", []int{2, 1}, 1, 0xff),
			},
			want: at{{0, 0}: 4, {1, 1}: 12},
		},
		"FBGEMM": {config: `"quant_method":"fbgemm_fp8"`, tensors: []Tensor{fp8, scales(24, 1)}, want: at{{2, 0}: 6}},
		"ModelOpt by rows, in its own file": {
			files:   map[string]string{"hf_quant_config.json": `{"quantization":{"quant_algo":"FP8_PER_CHANNEL_PER_TOKEN"}}`},
			tensors: []Tensor{fp8, scales(24)}, want: at{{0, 63}: 2, {3, 0}: 8},
		},
		"ModelOpt by blocks": {
			config: `"quant_method":"modelopt","quant_algo":"fp8_pb_wo"`, tensors: []Tensor{fp8, scales(1, 1, 2, 1)},
			want: at{{23, 31}: 2, {0, 32}: 4},
		},
		"ModelOpt's NVFP4 with scaled inputs": {
			config: `"quant_algo":"NVFP4_AWQ"`,
			tensors: []Tensor{
				fp4("x.weight"), fp4Scales, floatTensor("x.weight_scale_2", nil, 4), floatTensor("x.pre_quant_scale", []int{32}, 3, 1),
			},
			want: at{{1, 0}: 6, {1, 17}: -48},
		},
		"ModelOpt's INT4": {
			config:  `"quant_algo":"W4A16_AWQ"`,
			tensors: []Tensor{byteTensor("x.weight", "U8", []int{1, 4}, 0xe3), scales(2, 2)},
			want:    at{{0, 1}: 3, {0, 2}: 6, {1, 1}: -6, {1, 2}: -8},
		},
		"AutoRound's MXFP4": {
			config:  `"quant_method":"auto-round","bits":4,"data_type":"mx_fp","packing_format":"auto_round:llm_compressor"`,
			tensors: []Tensor{fp4("x.weight_packed"), exponents(2, 1)}, want: at{{1, 1}: -24},
		},
		"no label": {tensors: []Tensor{fp8, scales(24, 1)}, want: at{{2, 0}: 6}, warning: "no quantization_config"},
		"other blocks than declared": {
			config: `"quant_method":"fp8","weight_block_size":[128,128]`, tensors: []Tensor{fp8, scales(1, 2)},
			want: at{{0, 32}: 4}, warning: "stored as FP8 in blocks of 32 x 32",
		},
		"other bits than declared": {
			config: compressedLabel(`"type":"int","num_bits":8,"strategy":"channel"`), tensors: packedInts,
			want: at{{0, 0}: 2, {0, 4}: 2}, warning: "stored as INT4 in groups of 4",
		},
	} {
		t.Run(name, test.run)
	}
}

func TestPackedIntegersOpenUnderEveryLabel(t *testing.T) {
	const (
		gptq      = `"quant_method":"gptq","bits":4,"group_size":32`
		v2        = `,"checkpoint_format":"gptq_v2"`
		autoRound = `"quant_method":"auto-round","bits":4,"group_size":32,"sym":false,"packing_format":`
	)
	// The codes are 9 and 7 in turn. With zero points of 8, or of 9 and 7 in turn, their mean is 0.
	module := func(zeros uint32) []Tensor {
		return []Tensor{
			wordTensor("x.qweight", "I32", []int{8, 32}, 0x79797979), wordTensor("x.qzeros", "I32", []int{2, 4}, zeros),
			floatTensor("x.scales", []int{2, 32}, 1),
		}
	}
	sevens, eights, unevenV1, unevenV2 := module(0x77777777), module(0x88888888), module(0x68686868), module(0x79797979)
	awq := append(module(0x88888888)[1:], wordTensor("x.qweight", "I32", []int{64, 4}, 0x77779999))
	symmetric, asymmetric := map[[2]int]float32{{0, 0}: 1}, map[[2]int]float32{{0, 0}: 0, {1, 0}: 2}
	beside := func(settings string) map[string]string {
		return map[string]string{"quantize_config.json": "{" + settings + "}"}
	}
	for name, test := range map[string]quantizedCase{
		"gptq":               {config: gptq + `,"sym":true`, tensors: sevens, want: symmetric},
		"gptq_v2":            {config: gptq + v2, tensors: eights, want: symmetric},
		"asymmetric":         {config: gptq + `,"sym":false`, tensors: unevenV1, want: asymmetric},
		"gptq_v2 named gptq": {config: gptq + `,"sym":true`, tensors: eights, want: symmetric, warning: "read as gptq_v2"},
		"gptq named gptq_v2": {config: gptq + v2, tensors: sevens, want: symmetric, warning: "read as gptq,"},
		"asymmetric gptq_v2 named gptq": {
			config: gptq + `,"sym":false`, tensors: unevenV2, warning: `set "checkpoint_format": "gptq_v2"`,
		},
		"asymmetric gptq named gptq_v2": {
			config: gptq + v2 + `,"sym":false`, tensors: unevenV1, warning: `set "checkpoint_format": "gptq"`,
		},
		"asymmetric named symmetric": {config: gptq + `,"sym":true`, tensors: unevenV1, want: asymmetric, warning: "not symmetric"},
		"only quantize_config.json":  {files: beside(`"bits":4,"sym":false` + v2), tensors: unevenV2, want: asymmetric},
		"quantize_config.json is right": {
			config: gptq + `,"sym":false,"checkpoint_format":"gptq"`, files: beside(gptq + v2), tensors: unevenV2,
			want: asymmetric, warning: "disagree on checkpoint_format",
		},
		"config.json is right": {
			config: gptq + `,"sym":false`, files: beside(`"bits":8` + v2), tensors: unevenV1,
			want: asymmetric, warning: "disagree on bits (4 and 8)",
		},
		"wrong bits and groups": {
			config: `"quant_method":"gptq","bits":8,"group_size":128`, tensors: sevens, want: symmetric,
			warning: "stored as GPTQ INT4 in groups of 32",
		},
		"desc_act without g_idx": {config: gptq + `,"desc_act":true`, tensors: sevens, warning: "no g_idx"},
		"AWQ named GPTQ":         {config: gptq, tensors: awq, want: map[[2]int]float32{{0, 0}: 1, {1, 0}: -1}, warning: "stored as AWQ"},
		"no label":               {tensors: sevens, want: symmetric, warning: "no quantization_config"},
		"AutoRound as GPTQ":      {config: autoRound + `"auto_round:auto_gptq"`, tensors: unevenV1, want: asymmetric},
		"AutoRound as GPTQModel": {config: autoRound + `"auto_round:gptqmodel"`, tensors: unevenV2, want: asymmetric},
		"AutoRound's own":        {config: autoRound + `"auto_round"`, tensors: unevenV2, want: asymmetric},
		"AutoRound as AWQ":       {config: autoRound + `"auto_round:auto_awq"`, tensors: awq, want: symmetric},
		"AutoRound with exceptions": {
			config:  `"quant_method":"auto-round","bits":2,"group_size":64,"extra_config":{"x":{"bits":4,"group_size":32}}`,
			tensors: sevens, want: symmetric,
		},
	} {
		t.Run(name, test.run)
	}
}

func TestLookalikeQuantizationsAreRefused(t *testing.T) {
	for _, config := range []string{
		`{"quant_method":"auto-round","extra_config":{"x":{"data_type":"mx_int"}}}`,
		`{"quant_method":"auto-round","rotation_config":{"block_size":32}}`,
		`{"quant_method":"modelopt","quant_algo":"NVFP4_SVD"}`,
	} {
		_, err := parseQuantization([]byte(config))
		require.ErrorIs(t, err, ErrUnsupported, config)
	}
}

func TestLabelOnPlainWeightsCausesWarning(t *testing.T) {
	for _, method := range []string{"gptq", "auto-round", "aqlm"} {
		family := modeltest.ConvertedFamilies()["granite"]
		family.Config["quantization_config"] = map[string]any{"quant_method": method, "bits": 4}
		ck, err := Open(family.Folder(t))
		require.NoError(t, err)
		require.Empty(t, ck.Quantization())
		require.Contains(t, strings.Join(ck.Warnings(), "\n"), "the weights are not quantized", method)
		require.NoError(t, ck.Close())
	}
}

func TestScalesBesideWholeWeightsAreLeftOutUnlessCompressed(t *testing.T) {
	for status, tensors := range map[string]int{"frozen": 1, "compressed": 2} {
		c := &Checkpoint{tensors: byName([]Tensor{
			floatTensor("x.weight", []int{2, 2}, 1), floatTensor("x.weight_scale", []int{2, 1}, 2),
		})}
		label := compressedLabel(`"type":"float","num_bits":8`) + `,"quantization_status":"` + status + `"`
		require.NoError(t, c.decompress([]byte(`{"quantization_config":{`+label+`}}`)))
		require.Len(t, c.tensors, tensors, status)
	}
}
