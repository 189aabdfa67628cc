package prune

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestVocabularyKeepsWhatUnseenTextNeeds(t *testing.T) {
	ck, err := model.Open(modeltest.Multilingual(t, false))
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	tokenizer, err := ck.Tokenizer()
	require.NoError(t, err)
	rng := rand.New(rand.NewPCG(1, 2))
	text := func(language string) []int32 {
		return tokenizer.Encode([]byte(modeltest.Words(rng, modeltest.Alphabets[language], 3000)))
	}
	for covered, v := range map[string]Vocabulary{
		"en":    {Languages: []string{"en"}},
		"en zh": {Languages: []string{"zh", "fr"}},
		"ru":    {Sample: text("ru")},
		"en ru": {Languages: []string{"en"}, Sample: text("ru")},
	} {
		cut, err := v.Select(ck)
		require.NoError(t, err)
		for _, language := range []string{"en", "ru", "zh"} {
			unseen := text(language)
			lost := slices.DeleteFunc(slices.Clone(unseen), func(id int32) bool { return slices.Contains(cut.Kept, int(id)) })
			share := float64(len(lost)) / float64(len(unseen))
			require.Equal(t, strings.Contains(covered, language), share < 2*missRate, "%s: %s loses %v", covered, language, share)
		}
	}
}

func TestVocabularyRefusesPoorSamples(t *testing.T) {
	ck, err := model.Open(modeltest.Multilingual(t, false))
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	for _, sample := range [][]int32{nil, {300, 301}, slices.Repeat([]int32{300, 301}, minSample)} {
		_, err := Vocabulary{Sample: sample}.Select(ck)
		require.ErrorIs(t, err, ErrShortSample)
	}
}

func TestVocabularyRefusesRemovedLanguages(t *testing.T) {
	ck, err := model.Open(modeltest.Multilingual(t, false))
	require.NoError(t, err)
	defer func() { require.NoError(t, ck.Close()) }()
	cut, err := Vocabulary{Languages: []string{"en"}}.Select(ck)
	require.NoError(t, err)
	path := cut.Path(t.TempDir(), "english")
	require.NoError(t, cut.Write(t.Context(), path))
	english, err := model.Open(path)
	require.NoError(t, err)
	defer func() { require.NoError(t, english.Close()) }()
	_, err = Vocabulary{Languages: []string{"ru"}}.Select(english)
	require.ErrorContains(t, err, "Cyrillic tokens have already been removed")
}
