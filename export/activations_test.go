package export

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/quant"
)

// in8Bits lets a candidate round the inputs of its modules.
func in8Bits(c model.Variant) model.Variant {
	for unit, l := range c {
		l.Inputs = quant.ActivationsINT8
		if l.Name == "fp8" {
			l.Inputs = quant.ActivationsFP8
		}
		c[unit] = l
	}
	return c
}

// TestActivations checks what config.json says of modules whose inputs are rounded, that their
// weights are those of the candidate, and their size.
func TestActivations(t *testing.T) {
	ck := openModel(t, model.Builtin)
	for level, want := range map[string]struct {
		format, weights, inputs string
		layout                  packed.Layout
	}{
		"int8": {"int-quantized", `{"num_bits":8,"type":"int","symmetric":true,"strategy":"channel","group_size":null,"dynamic":false}`,
			`{"num_bits":8,"type":"int","symmetric":true,"strategy":"token","group_size":null,"dynamic":true}`, packed.Layout{Bits: 8, Symmetric: true}},
		"fp8": {"float-quantized", `{"num_bits":8,"type":"float","symmetric":true,"strategy":"channel","group_size":null,"dynamic":false}`,
			`{"num_bits":8,"type":"float","symmetric":true,"strategy":"token","group_size":null,"dynamic":true}`, packed.Layout{}},
		"rtn-4b-g32-sym": {"int-quantized", `{"num_bits":4,"type":"int","symmetric":true,"strategy":"group","group_size":32,"dynamic":false}`,
			`{"num_bits":8,"type":"int","symmetric":true,"strategy":"token","group_size":null,"dynamic":true}`, packed.Layout{Bits: 4, Group: 32, Symmetric: true}},
	} {
		t.Run(level, func(t *testing.T) {
			o := HFOptions{Format: FormatCompressed, Runtime: RuntimeVLLM, Dtype: "F32"}
			plain := candidate(t, ck, map[string]string{"_proj*": level})
			score := nll(t, ck, plain)
			c := in8Bits(plain)
			if nll(t, ck, c) == score {
				t.Error("rounded inputs change nothing")
			}
			r, got := write(t, ck, c, o)
			if r.Format != want.format || r.Changed != 0 {
				t.Errorf("%+v", r)
			}
			for _, m := range r.Modules {
				if m.Activations != strings.HasSuffix(m.Name, "_proj") {
					t.Errorf("%+v", m)
				}
			}
			group := configOf(t, got)["quantization_config"].(map[string]any)["config_groups"].(map[string]any)["group_0"].(map[string]any)
			for part, text := range map[string]string{"weights": want.weights, "input_activations": want.inputs} {
				var expected any
				if err := json.Unmarshal([]byte(text), &expected); err != nil {
					t.Fatal(err)
				}
				if !reflect.DeepEqual(group[part], expected) {
					t.Errorf("%s: %v, want %v", part, group[part], expected)
				}
			}
			if x := nll(t, got, nil); x != score {
				t.Errorf("the weights have NLL %v, want %v", x, score)
			}
			sizes, err := HFBytes(ck, o)
			if err != nil {
				t.Fatal(err)
			}
			total := sizes.Fixed
			for _, m := range ck.Config().Modules() {
				n := sizes.FP8(m)
				if want.layout.Bits > 0 {
					if n, err = sizes.Integers(m, want.layout, true); err != nil {
						t.Fatal(err)
					}
				}
				total += n
			}
			if planned, err := HFPlan(ck, c, o); err != nil || planned != total {
				t.Errorf("%d bytes planned, %d expected, %v", planned, total, err)
			}
		})
	}
}

// TestActivationsRefused checks the errors for weights that no runtime multiplies with inputs of 8
// bits, and for fused modules that differ in their inputs alone.
func TestActivationsRefused(t *testing.T) {
	ck := openModel(t, model.Builtin)
	fused := candidate(t, ck, map[string]string{"self_attn.q_proj*": "int8", "self_attn.k_proj*": "int8"})
	maps.Copy(fused, in8Bits(candidate(t, ck, map[string]string{"self_attn.v_proj*": "int8"})))
	for name, test := range map[string]struct {
		c    model.Variant
		want string
	}{
		"zeros":  {in8Bits(candidate(t, ck, map[string]string{"mlp.down_proj*": "rtn-4b-g32"})), "no runtime supports 8-bit activations with 4b-g32 "},
		"groups": {in8Bits(candidate(t, ck, map[string]string{"mlp.down_proj*": "rtn-8b-g32-sym"})), "no runtime supports 8-bit activations with 8b-g32-sym "},
		"fused":  {fused, "stored as 8b-gall-sym and 8b-gall-sym with 8-bit activations"},
	} {
		if _, err := HFPlan(ck, test.c, HFOptions{Format: FormatCompressed, Runtime: RuntimeVLLM}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}
