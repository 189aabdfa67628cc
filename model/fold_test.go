package model_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestBadFolds(t *testing.T) {
	ck, err := model.Open(modeltest.Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	for text, want := range map[string]string{
		"model.layers.0.input_layernorm 3":    "not a channel with an exponent",
		"model.layers.0.input_layernorm 3:9":  "not a channel with an exponent",
		"model.layers.0.input_layernorm -1:1": "not a channel with an exponent",
		"model.layers.0.input_layernorm 32:1": "no column 32",
		"model.norm 3:1":                      "no scales can be folded", // the head is tied
	} {
		f, err := model.ParseFold(text)
		if err == nil {
			_, err = ck.WithFold(f)
		}
		require.ErrorContains(t, err, want, text)
	}
	require.Equal(t, "source", model.Fold{}.Digest("source"))
	require.NotEqual(t, model.Fold{"a": {1: 1}}.Digest("source"), model.Fold{"a": {1: 2}}.Digest("source"))
}
