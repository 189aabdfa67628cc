package safetensors

import (
	"fmt"
	"path"
	"slices"
)

// Names of weight files in a Hugging Face checkpoint, as patterns of package path.
const (
	ShardFiles = "model-*-of-*.safetensors"
	MTPFiles   = "*[mM][tT][pP]*.safetensors" // a head for multi-token prediction in its own file
)

// CompleteShards returns the sorted names like model-00001-of-00002.safetensors among names. It
// returns nil unless they are exactly the shards of one model.
func CompleteShards(names []string) (shards []string) {
	for _, name := range slices.Sorted(slices.Values(names)) {
		if ok, _ := path.Match(ShardFiles, name); ok { // the pattern is well-formed
			shards = append(shards, name)
		}
	}
	for i, name := range shards {
		var part, count int
		_, err := fmt.Sscanf(name, "model-%d-of-%d.safetensors", &part, &count)
		if err != nil || part != i+1 || count != len(shards) {
			return nil
		}
	}
	return shards
}
