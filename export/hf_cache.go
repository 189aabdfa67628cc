package export

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// cacheScheme says that the runtime stores keys and values as FP8 numbers with a scale for each
// layer.
var cacheScheme = weightsJSON{Bits: 8, Type: "float", Symmetric: true, Strategy: "tensor"}

// planCache returns an error if the runtime has no cache in FP8 for the model.
func (e *hfExport) planCache() error {
	switch c := e.options.Cache; {
	case c == nil:
		return nil
	case e.options.Runtime != RuntimeVLLM:
		return errors.New("only vllm supports an fp8 KV cache (--runtime vllm)")
	case len(c) != e.config.Layers:
		return fmt.Errorf("a KV cache of %d layers for a model of %d", len(c), e.config.Layers)
	}
	e.note("the checkpoint has calibrated scales for an fp8 KV cache; to use them, run vllm serve DIRECTORY --kv-cache-dtype fp8")
	return nil
}

// cacheArrays returns the scales of keys and values of all layers, by the names that
// compressed-tensors gives them.
func (e *hfExport) cacheArrays() (list []array) {
	if e.options.Cache == nil {
		return nil
	}
	for _, br := range e.out.Branches() {
		if br.Sub != model.Attention || br.Kind != model.KindPlain {
			continue
		}
		block, _ := model.BlockOf(cmp.Or(br.KeysFrom, br.Name))
		peaks := e.options.Cache[e.reduced.Blocks[block]]
		of := e.out.CacheModule(br.Block)
		scale := func(name string, peaks []float32) array {
			return array{name: of + name, dtype: "F32", shape: []int{1}, write: writeFloats([]float32{packed.ScaleE4M3(peaks)})}
		}
		list = append(list, scale(".k_scale", peaks.Keys), scale(".v_scale", peaks.Values))
	}
	return list
}

// hfCacheBytes returns the size of the scales of a cache in FP8 in model.safetensors.
func hfCacheBytes(ck *model.Checkpoint) (int64, error) {
	e, err := newHFExport(ck, nil, HFOptions{Runtime: RuntimeVLLM, Cache: make([]model.CachePeaks, ck.Config().Layers)})
	if err != nil {
		return 0, err
	}
	return storedBytes(e.cacheArrays()...), nil
}
