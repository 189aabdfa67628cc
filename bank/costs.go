package bank

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/packed"
)

// Cost is what a level does to the loss on a part of a text. Package search makes tables of costs
// from it.
type Cost struct {
	Segments []float32 // change of the loss to first order, through each segment of the text
	Error    float64   // squared error of the outputs, if inputs were uncorrelated
	// KL is the measured KL divergence, in nats per token, of levels that change too much for a
	// first order, such as dropped sub-blocks. They have no Segments.
	KL float64
}

// costsDir holds a folder for each part of a text, with a file for each unit.
const costsDir = "costs"

// storedCost is a [Cost] in a file.
type storedCost struct {
	Segments string  `json:"segments,omitempty"` // float32, little-endian, in base64
	Error    float64 `json:"error,omitempty"`
	KL       float64 `json:"kl,omitempty"`
}

// PutCosts stores the costs of levels of a unit on a part of a text, which a digest identifies.
// Levels that the unit has already keep their costs.
func (b *Bank) PutCosts(text, unit string, costs map[string]Cost) error {
	all := make(map[string]storedCost, len(costs))
	for level, c := range costs {
		all[level] = storedCost{base64.StdEncoding.EncodeToString(packed.F32.AppendFloats(nil, c.Segments)), c.Error, c.KL}
	}
	added, err := b.addCosts(text, unit, all)
	if err == nil {
		b.remote.owe(text, unit, added)
	}
	return err
}

// addCosts adds costs to the file of a unit, and returns those that it lacked.
func (b *Bank) addCosts(text, unit string, costs map[string]storedCost) (added map[string]storedCost, err error) {
	path, err := b.costsPath(text, unit)
	if err != nil {
		return nil, err
	}
	unlock, err := lock(b.dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	stored, err := readCosts(path)
	if err != nil {
		stored = map[string]storedCost{} // damaged: made anew
	}
	added = map[string]storedCost{}
	for level, c := range costs {
		if _, ok := stored[level]; !ok {
			stored[level], added[level] = c, c
		}
	}
	if len(added) == 0 {
		return nil, nil
	}
	if err := durable.Write(path, durable.EncodeJSON(stored)); err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	return added, nil
}

// Costs returns the costs of the levels of a unit on a part of a text, by level; none if there are
// none, or if their file is damaged.
func (b *Bank) Costs(text, unit string) (map[string]Cost, error) {
	path, err := b.costsPath(text, unit)
	if err != nil {
		return nil, err
	}
	if err := b.fetchCosts(text); err != nil {
		return nil, err
	}
	stored, err := readCosts(path)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	costs := make(map[string]Cost, len(stored))
	for level, c := range stored {
		data, err := base64.StdEncoding.DecodeString(c.Segments)
		if err != nil || len(data)%4 != 0 {
			continue // damaged
		}
		segments := make([]float32, len(data)/4)
		packed.F32.Decode(segments, data)
		costs[level] = Cost{segments, c.Error, c.KL}
	}
	return costs, nil
}

func (b *Bank) costsPath(text, unit string) (string, error) {
	if err := checkName("unit", unit, unitSigns); err != nil {
		return "", err
	}
	if err := checkName("text", text, ""); err != nil {
		return "", err
	}
	return filepath.Join(b.dir, costsDir, text, unit+".json"), nil
}

func readCosts(path string) (map[string]storedCost, error) {
	stored := map[string]storedCost{}
	data, err := durable.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return stored, nil
	}
	if err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return nil, corrupt(path, "%v", err)
	}
	return stored, nil
}
