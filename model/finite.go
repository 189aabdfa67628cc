package model

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"runtime"
	"sync"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/workpool"
)

// repairNumbers is the way forward from a NaN or an infinity among the weights.
const repairNumbers = "use a checkpoint from before the training, merge or conversion that produced it, " +
	"or set such weights to zero if they are unused (torch.nan_to_num)"

// Check reads every tensor of the model. If one has a NaN or an infinity, the error names it as the
// model's files do and matches [ErrNotFinite]. A process reads sound files only once.
func (c *Checkpoint) Check() error {
	if err := c.checkFinite(true); err != nil {
		return err
	}
	return c.CheckUsed()
}

// CheckUsed is like [Checkpoint.Check], but skips an embedding that is not also the output head.
// A text reads only the rows of its own tokens, so the model can be evaluated despite other rows.
func (c *Checkpoint) CheckUsed() error { return c.checkFinite(false) }

// finiteFiles has a key for each check that files have passed in this process.
var finiteFiles sync.Map

// checkFinite checks either the untied embedding or all other tensors.
func (c *Checkpoint) checkFinite(embedding bool) error {
	if err := c.open(); err != nil {
		return err
	}
	key := fmt.Sprint(embedding, c.config.Vocab) // a view may have fewer rows
	for _, f := range c.files {
		key += "\x00" + f.id
	}
	if _, passed := finiteFiles.Load(key); passed {
		return nil
	}
	tensors := c.storedTensors()
	errs := make([]error, len(tensors)) // The first tensor's error counts, whichever thread is faster.
	pool := workpool.NewPool(runtime.GOMAXPROCS(0))
	defer pool.Close()
	pool.Run(len(tensors), func(i int) {
		t := tensors[i]
		lookedUp := t.Name == ggmlEmbedding+weightSuffix || t.Name == "model.embed_tokens.weight"
		if t.decodable() && (lookedUp && !c.config.TieEmbeddings) == embedding {
			errs[i] = t.Check()
		}
	})
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("model: %s: %w", c.ref, advise(err, repairNumbers))
	}
	if len(c.Paths()) > 0 {
		finiteFiles.Store(key, true)
	}
	return nil
}

// storedTensors returns the tensors of the text model under the names of its file format.
func (c *Checkpoint) storedTensors() (list []Tensor) {
	if c.folder == nil {
		for _, part := range c.parts {
			for _, t := range ggufWeights(part) {
				if !c.pictures || !forPictures(t.Name) {
					list = append(list, t)
				}
			}
		}
		return list
	}
	for _, spec := range c.config.Tensors() {
		t := c.tensors[spec.Name]
		t.Name = c.config.FolderTensor(spec.Name).Name
		list = append(list, t)
	}
	return list
}

// finitePrefix returns a number of bytes at the start of data that hold only finite numbers. It
// tests eight bytes at a time, and returns 0 for quantized types.
func finitePrefix(kind packed.GGMLType, data []byte) int {
	var exponents uint64
	switch kind {
	case packed.F32:
		exponents = 0x7f800000_7f800000
	case packed.BF16:
		exponents = 0x7f80_7f80_7f80_7f80
	case packed.F16:
		exponents = 0x7c00_7c00_7c00_7c00
	default:
		return 0
	}
	// Adding 1 to an exponent carries into the sign bit only if all its bits are set.
	ones, signs := exponents&^(exponents<<1), exponents<<1&^exponents
	rest := data
	for len(rest) >= 8 && (binary.LittleEndian.Uint64(rest)&exponents+ones)&signs == 0 {
		rest = rest[8:]
	}
	return len(data) - len(rest)
}
