package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/safetensors"
)

// The usual names of a checkpoint's only weight file, and of the index of several.
const (
	weightsFile = "model.safetensors"
	indexFile   = "model.safetensors.index.json"
)

// takeWeights reads model.safetensors and the files that the index lists.
func (c *Checkpoint) takeWeights(take source, ref string) error {
	err := c.takeSafetensors(take, weightsFile)
	single := err == nil
	if !single && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	shards, err := c.readIndex()
	switch {
	case single && c.mainFilesOnly:
		return nil
	case single && shards[weightsFile] == nil: // an index would be left over from another model
		return nil
	case single:
		maps.DeleteFunc(shards, func(file string, names []string) bool {
			return file == weightsFile || !slices.ContainsFunc(names, c.lacks)
		})
		if len(shards) == 0 {
			return nil
		}
	case errors.Is(err, fs.ErrNotExist) || err == nil && c.staleIndex(shards):
		return c.takeParts(take, ref)
	case err != nil:
		return err
	}
	return c.takeShards(take, shards)
}

// lacks reports whether a tensor belongs to the text model and has not been read yet.
func (c *Checkpoint) lacks(name string) bool {
	return c.tensors[name].Name == "" && !encoderTensor.MatchString(name)
}

// readIndex returns the names of the tensors that the index lists for each file.
func (c *Checkpoint) readIndex() (map[string][]string, error) {
	index, err := c.folder(indexFile)
	if err != nil {
		return nil, fmt.Errorf("model: %w", err)
	}
	defer func() { _ = index.release() }() // opened for reading only
	text, err := index.text()
	if err != nil {
		return nil, err
	}
	var list struct {
		WeightMap map[string]string `json:"weight_map"`
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("model: %s: %w", index.name, advise(fault.Malformed("%v", err), downloadAgain))
	}
	if len(list.WeightMap) == 0 {
		return nil, fmt.Errorf("model: %s: %w", index.name, fault.Malformed("it lists no weights"))
	}
	shards := map[string][]string{}
	for name, file := range list.WeightMap {
		shards[file] = append(shards[file], name)
	}
	return shards, nil
}

// staleIndex reports whether the folder has a complete set of shards in place of the listed ones.
// MLX converters copy the index of their source, and mlx-lm does not read it.
func (c *Checkpoint) staleIndex(shards map[string][]string) bool {
	files := c.glob("*.safetensors")
	listed := slices.ContainsFunc(files, func(name string) bool { return shards[name] != nil })
	return !listed && safetensors.CompleteShards(files) != nil
}

// takeShards reads files that the index lists. Those with only optional parts may be absent.
func (c *Checkpoint) takeShards(take source, shards map[string][]string) error {
	index, err := take(indexFile)
	if err != nil {
		return fmt.Errorf("model: %w", err)
	}
	fileOf := map[string]string{}
	for _, shard := range slices.Sorted(maps.Keys(shards)) {
		needed := false
		for _, name := range shards[shard] {
			fileOf[name], needed = shard, needed || !optionalTensor(name)
		}
		if !needed && !slices.Contains(c.glob("*"), shard) {
			if slices.ContainsFunc(shards[shard], mtpTensor.MatchString) {
				c.noteLostMTP(fmt.Sprintf("the index puts it into %q, which is not a file beside the index", shard))
			}
			continue
		}
		if shard != path.Base(shard) || strings.ContainsAny(shard, `/\:`) || strings.HasPrefix(shard, ".") {
			return fmt.Errorf("model: %s: %w", index.name, fault.Malformed("%q is not the name of a file beside it", shard))
		}
		f, err := take(shard)
		if errors.Is(err, fs.ErrNotExist) {
			err = advise(err, "download it too")
		}
		if err != nil {
			return fmt.Errorf("model: %s lists a file that cannot be read: %w", index.name, err)
		}
		if err := c.addSafetensors(f); err != nil {
			return err
		}
	}
	// The index may list others, such as a head that is tied to the embeddings.
	for _, t := range c.config.Tensors() {
		name := c.config.FolderTensor(t.Name).Name
		if _, ok := c.tensors[name]; !ok && fileOf[name] != "" {
			return fmt.Errorf("model: %s: %w", index.name, fault.Malformed("tensor %s is not in %s", name, fileOf[name]))
		}
	}
	return nil
}

// takeParts reads files such as model-00001-of-00002.safetensors without an index, if none of them
// is missing.
func (c *Checkpoint) takeParts(take source, ref string) error {
	names := c.glob(safetensors.ShardFiles)
	if len(names) == 0 {
		return fmt.Errorf("model: %s: %w", ref, advised{fault.Malformed("the directory has neither model.safetensors nor model.safetensors.index.json%s", whatWeights(c.glob))})
	}
	if safetensors.CompleteShards(names) == nil {
		err := fault.Malformed("%s is missing, and the shards like %s are not one complete set (the directory has %d)", indexFile, names[0], len(names))
		return fmt.Errorf("model: %s: %w", ref, advise(err, "download the missing files too"))
	}
	for _, name := range names {
		if err := c.takeSafetensors(take, name); err != nil {
			return err
		}
	}
	return nil
}

// takeSafetensors opens a file and adds its tensors to the model.
func (c *Checkpoint) takeSafetensors(take source, name string) error {
	f, err := take(name)
	if err != nil {
		return fmt.Errorf("model: %w", err)
	}
	return c.addSafetensors(f)
}

// identical reports whether two tensors of safetensors files have the same type, shape and bytes.
func (t Tensor) identical(other Tensor) bool {
	return t.Type == other.Type && slices.Equal(t.Shape, other.Shape) && bytes.Equal(t.data, other.data)
}

// addSafetensors adds the tensors of a file to the model. Those that another file has too must be
// equal.
func (c *Checkpoint) addSafetensors(f *file) error {
	tensors, err := parseSafetensors(f.data)
	if err != nil {
		return fmt.Errorf("model: %s: %w", f.name, advise(err, downloadAgain))
	}
	for _, t := range tensors {
		other, twice := c.tensors[t.Name]
		if twice && !t.identical(other) {
			return fmt.Errorf("model: %s: %w", f.name, fault.Malformed("tensor %s is in another file of the model too, with different weights", t.Name))
		}
		c.tensors[t.Name] = t
	}
	c.weights += int64(len(f.data))
	return nil
}
