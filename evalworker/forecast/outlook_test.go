package forecast

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// Shapes of real models.
var (
	smolLM2 = model.Config{Arch: "llama", Layers: 30, Hidden: 576, Heads: 9, KVHeads: 3, HeadDim: 64, FFN: 1536, Vocab: 49152, TieEmbeddings: true}
	llama8B = model.Config{Arch: "llama", Layers: 32, Hidden: 4096, Heads: 32, KVHeads: 8, HeadDim: 128, FFN: 14336, Vocab: 128256}
)

// TestAhead checks the orders of magnitude for a small and a large model, on one core. The large
// one takes 3 CPU hours on a faster core than this and 5.4 on a slower one: see
// docs/reference/requirements.md.
func TestAhead(t *testing.T) {
	const core = 80e9 // operations in a second
	for name, c := range map[string]struct {
		config       model.Config
		size         int64
		least, most  time.Duration
		memory, disk [2]float64 // in GB
	}{
		"SmolLM2-135M":      {smolLM2, 90e6, 60 * time.Second, 250 * time.Second, [2]float64{0.7, 1}, [2]float64{0.25, 0.35}},
		"8 billion weights": {llama8B, 4.5e9, 3 * time.Hour, 5 * time.Hour, [2]float64{3.5, 4.5}, [2]float64{15, 20}},
	} {
		o := Ahead(c.config, Work{Tokens: 16384, Size: c.size, Threads: 1, Speed: core})
		t.Logf("%s: %+v", name, o)
		if o.Text != 0 || o.Levels < c.least || o.Levels > c.most {
			t.Errorf("%s: %v after a text in %v, want %v to %v", name, o.Levels, o.Text, c.least, c.most)
		}
		if got := float64(o.Memory) / 1e9; got < c.memory[0] || got > c.memory[1] {
			t.Errorf("%s: %.2f GB of memory, want %v", name, got, c.memory)
		}
		if got := float64(o.Inputs+o.Files) / 1e9; got < c.disk[0] || got > c.disk[1] {
			t.Errorf("%s: %.2f GB on disk, want %v", name, got, c.disk)
		}
		four := Ahead(c.config, Work{Tokens: 16384, Size: c.size, Threads: 4, Speed: core})
		if ratio := float64(o.Levels) / float64(four.Levels); ratio < 3.99 || ratio > 4.01 {
			t.Errorf("%s: four threads are %.2f times as fast", name, ratio)
		}
	}
	if o := Ahead(smolLM2, Work{Tokens: 16384, Size: 90e6}); o.Levels != 0 || o.Memory == 0 {
		t.Errorf("on a machine of unknown speed: %+v", o)
	}
}

func TestWorkOf(t *testing.T) {
	for name, c := range map[string]struct {
		job  jobs.Run
		want Work
	}{
		"size":     {jobs.Run{Text: "a", Target: "size=90MB", CalibrationTokens: 65536}, Work{Tokens: 65536, Size: 90e6}},
		"bits":     {jobs.Run{Text: "a", Target: "bpw=8"}, Work{Size: smolLM2.Parameters()}},
		"sizes":    {jobs.Run{Text: "a", Sizes: []string{"80MB", "90MB"}}, Work{Size: 170e6}},
		"memory":   {jobs.Run{Text: "a", Memory: "200MB"}, Work{Size: 200e6}},
		"own text": {jobs.Run{Target: "size=90MB", CalibrationTokens: 65536, SeqLen: 512}, Work{Tokens: 32768, Writes: 65536, Size: 90e6, window: 512}},
	} {
		if got := WorkOf(c.job, smolLM2); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
	if got := WorkOf(jobs.Run{Text: "a"}, smolLM2).Size; got < 70e6 || got > 80e6 {
		t.Errorf("without a size: %d bytes", got)
	}
}

// TestPresetAhead compares with the size of llama.cpp's own file.
func TestPresetAhead(t *testing.T) {
	if got, want := PresetAhead(smolLM2, "Q4_K_M"), 105.45e6; float64(got) < 0.99*want || float64(got) > 1.01*want {
		t.Errorf("Q4_K_M takes %d bytes, want about %.0f", got, want)
	}
	if got := PresetAhead(smolLM2, "Q4"); got != 0 {
		t.Errorf("an unknown preset takes %d bytes", got)
	}
}

func TestProductSpeed(t *testing.T) {
	began := time.Now()
	if got := ProductSpeed(); got < 1e8 || got > 1e13 {
		t.Errorf("%.3g operations in a second", got)
	}
	t.Logf("%.3g operations in a second, after %v", ProductSpeed(), time.Since(began)/2)
}

func TestWeightTimeIsPlausible(t *testing.T) {
	for _, bits := range []float64{2.5, 4.8} {
		got := WeightTime(bits)
		require.True(t, 1e-9 < got && got < 1e-3, "%g seconds at %g bits", got, bits)
	}
}

// The measurements are those of docs/reference/requirements.md.
func TestForecastOfSmolLM3IsWithinAThird(t *testing.T) {
	c := model.Config{Arch: "llama", Layers: 36, Hidden: 2048, Heads: 16, KVHeads: 4, HeadDim: 128, FFN: 11008, Vocab: 128256, TieEmbeddings: true}
	o := Ahead(c, Work{Tokens: 16384, Size: 1.91e9, Threads: 1, Speed: 90e9, WeightTime: 610e-9})
	require.InEpsilon(t, 2.2, o.Levels.Hours(), 0.2)
	require.InEpsilon(t, 8.7e9, o.Inputs+o.Files, 1.0/3)
	require.InEpsilon(t, 4.6e9, o.PeakMemory(4e9), 1.0/3)
	require.Zero(t, Outlook{}.PeakMemory(4e9))
}

func TestForecastLeavesOutputFilesOut(t *testing.T) {
	o := Outlook{Inputs: 500, Files: 2 * 30}
	require.Equal(t, int64(30), o.Output())
	require.Equal(t, Forecast{Disk: 530, DiskMost: 530}, o.Initial())
}
