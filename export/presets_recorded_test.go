package export

import (
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model"
)

// recordedPresets returns the rows of the table that bench/peers/golden_presets.py writes, by their
// first cells.
func recordedPresets(t *testing.T) map[string][]string {
	t.Helper()
	data, err := os.ReadFile("testdata/presets.txt")
	require.NoError(t, err)
	rows := map[string][]string{}
	for line := range strings.Lines(string(data)) {
		cells := strings.Fields(line)
		rows[cells[0]] = cells[1:]
	}
	return rows
}

// cell describes a preset of the model as the recorded table does.
func (m presetModel) cell(p Preset) string {
	units := map[string]string{}
	for _, matrix := range m.config.Matrices() {
		units[matrix.Tensor] = matrix.Name
	}
	var lines []string
	var bytes int64
	for _, tensor := range m.tensors {
		if unit, ok := units[tensor.Name]; ok {
			tensor.Type = p.Types[unit]
			lines = append(lines, tensor.Name+" "+strings.ToLower(tensor.Type.String())+"\n")
		}
		bytes += tensor.Bytes()
	}
	slices.Sort(lines)
	return fmt.Sprintf("%.2f:%04x", float64(bytes)/(1<<20), crc32.ChecksumIEEE([]byte(strings.Join(lines, "")))&0xffff)
}

func TestPresetsMatchLlamaQuantize(t *testing.T) {
	recorded := recordedPresets(t)
	require.Equal(t, PresetNames(), recorded["model"], "run make golden-presets")
	eachPresetModel(t, func(t *testing.T, name string, m presetModel) {
		require.Len(t, recorded[name], len(presets), "run make golden-presets")
		for i, p := range Presets(m.config) {
			assert.Equal(t, recorded[name][i], m.cell(p), "MiB and checksum of the types of %s", p.Name)
		}
	})
}

func TestPresetsAreRecordedForEveryFamily(t *testing.T) {
	var recorded []string
	for _, shape := range familyShapes {
		recorded = append(recorded, strings.TrimSuffix(shape.modelType, "_text"))
	}
	for _, family := range model.Families() {
		assert.Contains(t, recorded, strings.TrimSuffix(family, "_text"), "add it to familyShapes")
	}
}
