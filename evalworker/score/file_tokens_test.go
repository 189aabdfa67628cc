package score

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

type version = modeltest.Version

func ggufOf(t *testing.T, v version) string {
	t.Helper()
	ck, err := model.OpenAny(v.Folder(t))
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "m.gguf")
	_, err = export.PlainGGUF(path, ck, packed.F32)
	require.NoError(t, err)
	require.NoError(t, ck.Close())
	return path
}

func textFile(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

func words() string {
	return modeltest.Words(rand.New(rand.NewPCG(1, 1)), modeltest.Alphabets["en"], 60)
}

const conversation = `{"messages": [{"role": "user", "content": "rain at sea"}, {"role": "assistant", "content": "a tree is near"}]}` + "\n"

// reference returns the engine's scores of the damaged model, without any difference in its tokens.
func reference(t *testing.T, in FilesInput) *File {
	t.Helper()
	h := host.New(evaluator.Options{Threads: 1})
	defer func() { require.NoError(t, h.Close()) }()
	in.Evaluator, in.Teacher, in.Models = "", version{}.Folder(t), []string{version{Damaged: true}.Folder(t)}
	_, files, err := Files(t.Context(), h, in, ignoreProgress)
	require.NoError(t, err)
	require.Greater(t, files[0].KL.Value, 0.01)
	return files[0]
}

func requireSameFigures(t *testing.T, want, got Result, name string) {
	t.Helper()
	require.Equal(t, want.Tokens, got.Tokens, name)
	require.InEpsilon(t, want.KL.Value, got.KL.Value, 5e-3, name)
	require.InEpsilon(t, want.NLL.Value, got.NLL.Value, 1e-3, name)
	if want.PerToken == nil {
		require.Nil(t, got.PerToken, name)
	} else {
		require.Equal(t, want.PerToken.SameTop, got.PerToken.SameTop, name)
	}
}

var swapped = [][2]int{{'e', 700}, {' ', 'n'}}

// Every version has the same weights for its real tokens, and large ones in all other rows.
func TestFiguresDependOnlyOnTheWeights(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Text, in.MaxWindows = textFile(t, "text", words()), 2
		want := reference(t, in)
		names := []string{"plain", "padded", "reordered", "extra token", "no BOS"}
		for _, v := range []version{
			{}, {Padding: 58}, {Swapped: swapped, Padding: 3}, {Added: []string{"<tool>"}},
			{Settings: map[string]any{"add_bos_token": false}},
		} {
			v.Damaged = true
			in.Models = append(in.Models, ggufOf(t, v))
		}
		for _, original := range []version{{}, {Padding: 58}} {
			in.Teacher = original.Folder(t)
			_, files, err := Files(t.Context(), h, in, ignoreProgress)
			require.NoError(t, err)
			for i, f := range files {
				requireSameFigures(t, want.Result, f.Result, names[i])
				require.Equal(t, want.Answers, f.Answers, names[i])
				require.Equal(t, want.TextDigest, f.TextDigest, names[i])
				require.Equal(t, i > 1, strings.Contains(f.Closeness(), "tokenizer differs"), names[i])
			}
		}
		in.Model, in.Models = in.Models[len(in.Models)-1], nil
		alone, err := Model(t.Context(), h, in.Input, ignoreProgress)
		require.NoError(t, err)
		requireSameFigures(t, want.Result, alone, "one file")
		require.Contains(t, alone.Note, "different tokenizer")
	})
}

func TestInstructionsAreScoredAlikeByBothEvaluators(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Text, in.SeqLen, in.Tasks = textFile(t, "chat.jsonl", conversation), 64, nil
		want := reference(t, in)
		template := map[string]any{"chat_template": `{% for m in messages %}{{ m.role }}: {{ m.content }}<|im_end|>{% endfor %}` +
			`{% if add_generation_prompt %}assistant: {% endif %}`}
		in.Teacher = version{Padding: 5}.Folder(t)
		in.Models = []string{ggufOf(t, version{Damaged: true, Swapped: swapped, Padding: 20}), ggufOf(t, version{Settings: template})}
		_, files, err := Files(t.Context(), h, in, ignoreProgress)
		require.NoError(t, err)
		requireSameFigures(t, want.Result, files[0].Result, "reordered")
		require.NotEqual(t, want.TextDigest, files[1].TextDigest, "a file should be scored in its own chat template")
		require.InDelta(t, 0, files[1].KL.Value, 1e-4)
	})
}

func TestTokenThatTheFileLacksIsNotScored(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Text, in.Tasks = textFile(t, "text", " rain<tool>"+words()), nil
		in.Teacher, in.Models = version{Added: []string{"<tool>"}}.Folder(t), []string{ggufOf(t, version{Padding: 1})}
		_, files, err := Files(t.Context(), h, in, ignoreProgress)
		require.NoError(t, err)
		require.InDelta(t, 0, files[0].KL.Value, 1e-4)
		require.Less(t, files[0].NLL.Value, 20.0)
		require.True(t, files[0].Tokenizer.Has(pairing.KindMissing))
	})
}

func TestConfigurationBesideAPaddedTeacher(t *testing.T) {
	h := host.New(evaluator.Options{Threads: 1})
	defer func() { require.NoError(t, h.Close()) }()
	in := Input{Text: textFile(t, "text", words()), SeqLen: 16, MaxWindows: 2, Config: textFile(t, "levels", "lm_head: q4_0\n")}
	in.Model, in.Teacher = version{}.Folder(t), version{}.Folder(t)
	want, err := Model(t.Context(), h, in, ignoreProgress)
	require.NoError(t, err)
	in.Model, in.Teacher = version{Padding: 40, Swapped: swapped}.Folder(t), version{Padding: 7}.Folder(t)
	got, err := Model(t.Context(), h, in, ignoreProgress)
	require.NoError(t, err)
	requireSameFigures(t, want, got, "q4_0")
	require.True(t, got.Tokenizer.Has(pairing.KindOrder))
}

// For a run of a model that the engine lacks, llama.cpp holds the original and gets a file's
// matrices.
func TestMatricesOfAReorderedFile(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		if in.Evaluator != llama.Name {
			return
		}
		in.Text = textFile(t, "text", words())
		s, err := h.Acquire(t.Context(), in.key(version{Padding: 9}.Folder(t), llama.Name))
		require.NoError(t, err)
		defer h.Pool.Release(s)
		file, err := model.OpenAny(ggufOf(t, version{Swapped: swapped, Padding: 2}))
		require.NoError(t, err)
		defer func() { require.NoError(t, file.Close()) }()
		match, err := pairing.Compare(s.Checkpoint, file)
		require.NoError(t, err)
		v, err := (&comparison{}).variant(t.Context(), s, &File{checkpoint: file, match: match})
		require.NoError(t, err)
		windows, _, err := in.windows(s.Checkpoint)
		require.NoError(t, err)
		s.Ignore(pairing.Unpaired(match.FileRows()))
		scores, err := Windows(t.Context(), h, s, windows, v, true, ignoreProgress)
		require.NoError(t, err)
		require.InDelta(t, 0, scores.Means().KL.Value, 1e-4)
	})
}
