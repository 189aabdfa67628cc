package model

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
)

const gemma3JSONText = `{"model_type":"gemma3_text","architectures":["Gemma3ForCausalLM"],"num_hidden_layers":7,"hidden_size":24,"num_attention_heads":4,
	"num_key_value_heads":1,"head_dim":16,"intermediate_size":64,"vocab_size":100,"query_pre_attn_scalar":16,"sliding_window":512,"rope_theta":1000000.0}`

func TestGemma3Config(t *testing.T) {
	c, err := ParseConfig([]byte(gemma3JSONText))
	if err != nil {
		t.Fatal(err)
	}
	for block, want := range []int{512, 512, 512, 512, 512, 0, 512} {
		if got := c.Window(block); got != want {
			t.Errorf("layer %d sees %d positions, want %d", block, got, want)
		}
	}
	if c.LocalTheta != 10000 || c.AttentionScale != 0 || c.EmbeddingScale != math.Sqrt(24) || c.Branches()[1].After != "blk.0.post_ffw_norm" {
		t.Errorf("%+v", c)
	}
	for from, to := range map[string]string{
		`"rope_theta":1000000.0`: `"rope_parameters":{"full_attention":{"rope_type":"linear","factor":8.0,"rope_theta":1000000.0},"sliding_attention":{"rope_type":"default","rope_theta":5000.0}}`,
		`_scalar":16`:            `_scalar":25`,
		`"sliding_window":512`:   `"sliding_window":64,"layer_types":["sliding_attention","full_attention","sliding_attention","full_attention","sliding_attention","full_attention","sliding_attention"]`,
	} {
		c, err := ParseConfig([]byte(strings.Replace(gemma3JSONText, from, to, 1)))
		if err != nil {
			t.Errorf("%s: %v", to, err)
			continue
		}
		o, err := c.JSON()
		if err != nil {
			t.Fatal(err)
		}
		text, err := o.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseConfig(text); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("%s gives %+v, %v\nwant %+v", text, again, err, c)
		}
	}
	for from, to := range map[string]string{
		`"sliding_window":512`:   `"layer_types":["full_attention","full_attention","sliding_attention","full_attention","sliding_attention","full_attention","chunked_attention"]`,
		`"rope_theta":1000000.0`: `"final_logit_softcapping":30.0`,
		`"head_dim":16`:          `"head_dim":16,"hidden_activation":"silu"`,
		`"vocab_size":100`:       `"vocab_size":100,"rope_scaling":{"rope_type":"proportional"}`,
	} {
		if _, err := ParseConfig([]byte(strings.Replace(gemma3JSONText, from, to, 1))); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: %v", to, err)
		}
	}
}
