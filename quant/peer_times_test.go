//go:build unix

package quant

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/obs"
)

// TestPeerTimes builds levels at the request of bench/peers/time_codebooks.py, which runs llama.cpp
// in between. A directory holds a matrix in weights.f32 and 512 of its inputs in inputs.f32. The test
// prints the CPU seconds of the factorization. For each level of a codebook type on standard input,
// it then prints the CPU seconds and a digest of the result.
func TestPeerTimes(t *testing.T) {
	dir := os.Getenv("PARETOPRESS_TIMES_DIR")
	if dir == "" {
		t.Skip("PARETOPRESS_TIMES_DIR names no directory: see bench/peers/time_codebooks.py")
	}
	read := func(name string) []float32 {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		x := make([]float32, len(data)/4)
		_, err = binary.Decode(data, binary.LittleEndian, x)
		require.NoError(t, err)
		return x
	}
	seconds := func() float64 {
		var usage syscall.Rusage
		require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
	}
	const tokens = 16384 // A default run calibrates on so many.
	w, inputs := read("weights.f32"), read("inputs.f32")
	cols := len(inputs) / obs.Rank
	f := lowRankOf(t, inputs, cols)
	if cols <= obs.Wide {
		gram := gramOfRows(inputs, cols)
		obs.Shrink(gram, cols, tokens)
		var err error
		f, err = obs.ThirdEdition.New(nil, gram, cols, tokens)
		require.NoError(t, err)
	}

	began := seconds()
	f.OrderByGroups()
	require.NoError(t, f.Failure())
	fmt.Println(seconds() - began)

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		spec, err := Parse(lines.Text())
		require.NoError(t, err)
		codebookPoints(spec.ggml) // The tables are built once, which must not count.
		began = seconds()
		level, err := spec.Build(w, len(w)/cols, cols, f)
		require.NoError(t, err)
		fmt.Printf("%g %.8x\n", seconds()-began, sha256.Sum256(level.Parts()[0].Data))
	}
}
