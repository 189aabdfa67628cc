package hub

import (
	"slices"

	"github.com/paretopress/paretopress/internal/safetensors"
)

// weightFiles returns the files that hold a checkpoint's weights, given the names of the files that
// exist and the path of the index. Optional files come first, so that an interrupted download does
// not look complete.
func weightFiles(names []string, index string) ([]string, error) {
	absent := func(name string) bool { return !slices.Contains(names, name) }
	shards, err := readIndex(index)
	shards = slices.DeleteFunc(shards, holdsMTP)
	parts := safetensors.CompleteShards(names)
	switch {
	case !absent(weightsFile) && slices.Contains(shards, weightsFile):
		shards = slices.DeleteFunc(shards, func(name string) bool { return name == weightsFile || absent(name) })
		shards = append(shards, weightsFile)
	case !absent(weightsFile):
		shards = []string{weightsFile}
	case err != nil:
		return nil, err
	case len(shards) == 0: // the model itself has MTP in its name
		return readIndex(index)
	case parts != nil && !slices.Contains(shards, parts[0]) && absent(shards[0]):
		shards = parts // MLX converters copy the index of their source
	}
	heads := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !holdsMTP(name) })
	return append(heads, shards...), nil
}

// holdsMTP reports whether a file is named like one with only an MTP head.
func holdsMTP(name string) bool { return matches(name, safetensors.MTPFiles) && name[0] != '.' }
