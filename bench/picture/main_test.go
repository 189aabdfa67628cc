package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDrawLabelsPresets(t *testing.T) {
	var svg strings.Builder
	require.NoError(t, draw(&svg, "a model", strings.NewReader(`{"files": [
		{"name": "Q4_K_M.gguf", "bytes": 90000000, "kl": {"value": 0.03, "stderr": 0.001}},
		{"name": "Q2_K.gguf", "bytes": 70000000, "kl": {"value": 0.3, "stderr": 0.01}},
		{"name": "ours.gguf", "bytes": 80000000, "kl": {"value": 0.01, "stderr": 0.001}}]}`)))
	for _, want := range []string{"a model", "Q4_K_M", "Q2_K", "presets of llama.cpp", ">paretopress<"} {
		require.Contains(t, svg.String(), want)
	}
}

func TestDrawRefusesOtherInput(t *testing.T) {
	for input, want := range map[string]string{
		`{"kl": 0.1}`:                     "not a comparison",
		`{"files": [{"name": "a.gguf"}]}`: "a.gguf has no KL divergence",
	} {
		require.ErrorContains(t, draw(io.Discard, "", strings.NewReader(input)), want)
	}
}
