package tokenfuzz

import (
	"compress/gzip"
	"encoding/json"
	"flag"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/llama/llamatest"
)

var (
	python = flag.String("python", "", "a Python with transformers; without it, the recorded answers are used")
	record = flag.Bool("record", false, "replace the recorded answers with those of -python")
)

const recordFile = "testdata/answers.json.gz"

// question asks the other programs about a checkpoint and our exports of it.
type question struct {
	Checkpoint string   `json:"checkpoint"`
	Loader     string   `json:"loader"`
	Export     string   `json:"export,omitempty"`
	GGUF       string   `json:"gguf,omitempty"`
	Texts      []string `json:"texts"`
	// Normalize has the added tokens of a model that normalizes text to form C. llama.cpp does that
	// between them only from version 1.0.0, so the script does it for the older libraries.
	Normalize []string `json:"normalize,omitempty"`
}

// reading is what a program makes of a model's tokenizer.
type reading struct {
	Error    string    `json:"error,omitempty"`
	IDs      [][]int32 `json:"ids"`   // of each text, with nothing around it
	Whole    []int32   `json:"whole"` // of the first text, with BOS and EOS where the model adds them
	EOS      int       `json:"eos"`   // -1 if there is none
	Template string    `json:"template"`
}

// answer has the readings of the other programs.
type answer struct {
	Digest     string  `json:"digest"` // of the tokenizer's files
	Checkpoint reading `json:"checkpoint"`
	Export     reading `json:"export"`
	GGUF       reading `json:"gguf"`
}

// peers returns the answer of the other programs for a seed.
type peers func(t *testing.T, seed int, digest string, q question) answer

// recordedPeers returns the peers that answer from the record.
func recordedPeers(t *testing.T) peers {
	file, err := os.Open(recordFile)
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	unpacked, err := gzip.NewReader(file)
	require.NoError(t, err)
	var answers map[int]answer
	require.NoError(t, json.NewDecoder(unpacked).Decode(&answers))
	return func(t *testing.T, seed int, digest string, _ question) answer {
		require.Equal(t, digest, answers[seed].Digest, "the generator has changed: run make record-tokenizers")
		return answers[seed]
	}
}

// livePeers starts the script that runs transformers and llama.cpp.
func livePeers(t *testing.T) peers {
	script := exec.Command(*python, "../../bench/peers/tokenize_by_peers.py", llamatest.Libraries(t))
	script.Stderr = os.Stderr
	in, err := script.StdinPipe()
	require.NoError(t, err)
	out, err := script.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, script.Start())
	answers, decoder := map[int]answer{}, json.NewDecoder(out)
	t.Cleanup(func() {
		require.NoError(t, in.Close())
		require.NoError(t, script.Wait())
		if *record && !t.Failed() {
			writeRecord(t, answers)
		}
	})
	return func(t *testing.T, seed int, digest string, q question) answer {
		a := answer{Digest: digest}
		require.NoError(t, json.NewEncoder(in).Encode(q))
		require.NoError(t, decoder.Decode(&a))
		answers[seed] = a
		return a
	}
}

func writeRecord(t *testing.T, answers map[int]answer) {
	file, err := os.Create(recordFile)
	require.NoError(t, err)
	packed := gzip.NewWriter(file)
	require.NoError(t, json.NewEncoder(packed).Encode(answers))
	for _, c := range []io.Closer{packed, file} {
		require.NoError(t, c.Close())
	}
}
