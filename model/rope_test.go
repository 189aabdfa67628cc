package model

import (
	"math"
	"reflect"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestYaRN compares with values of the formulas of transformers in 64 bits.
func TestYaRN(t *testing.T) {
	const head = `{` + llamaJSON + `,"rope_theta":1e6,"max_position_embeddings":32768,"rope_scaling":{"type":"yarn","factor":4`
	for name, test := range map[string]struct {
		json      string
		attention float64
		want      []float64
	}{
		"defaults": {head + `}`, 1.138629436111989,
			[]float64{1.0, 0.1778279410038923, 0.03162277660168379, 0.004217559938927619, 0.0005, 4.445698525097307e-05, 7.905694150420949e-06, 1.4058533129758728e-06}},
		"fractional": {head + `,"truncate":false,"attention_factor":1}`, 1,
			[]float64{1.0, 0.1778279410038923, 0.03162277660168379, 0.0055172704751341225, 0.0006074079378798391, 4.445698525097307e-05, 7.905694150420949e-06, 1.4058533129758728e-06}},
	} {
		c, err := ParseConfig([]byte(test.json + `}`))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if c.MaxPositions != 4*32768 {
			t.Errorf("%s: %d positions", name, c.MaxPositions)
		}
		if got := c.RopeAttention(); got != float32(test.attention) {
			t.Errorf("%s: queries and keys are multiplied by %v, want %v", name, got, test.attention)
		}
		for i, f := range c.InvFreq() {
			if math.Abs(float64(f)/test.want[i]-1) > 1e-6 {
				t.Errorf("%s: frequency %d is %v, want %v", name, i, f, test.want[i])
			}
		}
	}
}

// TestRopeMembers checks which member of config.json counts, and the defaults of those that are
// absent.
func TestRopeMembers(t *testing.T) {
	for text, want := range map[string]*RopeScaling{
		`"rope_theta":5e5,"rope_scaling":{"rope_type":"llama3"},"rope_parameters":{"rope_type":"default","rope_theta":10000}`: {Type: "llama3", Factor: 8, LowFreqFactor: 1, HighFreqFactor: 4, OriginalMaxPositions: 8192},
		`"rope_theta":5e5,"rope_scaling":{"rope_type":"dynamic","factor":2}`:                                                  nil,
		`"rope_theta":1,"rope_scaling":{},"rope_parameters":{"rope_type":"linear","factor":2,"rope_theta":5e5}`:               {Type: "linear", Factor: 2},
		`"rope_theta":5e5,"rope_scaling":{"type":"llama3"},"original_max_position_embeddings":4096`:                           {Type: "llama3", Factor: 8, LowFreqFactor: 1, HighFreqFactor: 4, OriginalMaxPositions: 4096},
	} {
		c, err := ParseConfig([]byte("{" + llamaJSON + "," + text + "}"))
		if err != nil || c.RopeTheta != 5e5 || !reflect.DeepEqual(c.RopeScaling, want) {
			t.Errorf("%s gives base %v, %+v, %v; want %+v", text, c.RopeTheta, c.RopeScaling, err, want)
		}
	}
}

// TestYaRNOfGGUF reads what WriteGGUF writes, and llama.cpp's converter.
func TestYaRNOfGGUF(t *testing.T) {
	for _, want := range []RopeScaling{
		{Type: "yarn", Factor: 4, OriginalMaxPositions: 2048, BetaFast: 32, BetaSlow: 1, Attention: yarnAttention(4, 1)},
		{Type: "yarn", Factor: 2, OriginalMaxPositions: 4096, BetaFast: 16, BetaSlow: 2, Attention: 1, Fractional: true},
	} {
		c, err := ParseConfig(modeltest.Families()["qwen2"].ConfigJSON())
		if err != nil {
			t.Fatal(err)
		}
		c.RopeScaling = &want
		got := throughGGUF(t, c)
		if s := *got.RopeScaling; math.Abs(s.Attention-want.Attention) > 1e-6 {
			t.Errorf("attention factor %v, want %v", s.Attention, want.Attention)
		}
		got.RopeScaling.Attention = want.Attention
		if !reflect.DeepEqual(*got.RopeScaling, want) || got.MaxPositions != 8192 {
			t.Errorf("got %+v with %d positions, want %+v", got.RopeScaling, got.MaxPositions, want)
		}
	}
}
