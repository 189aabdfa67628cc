package export

import (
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
	case !e.config.LikeLlama():
		return fmt.Errorf("checkpoints of architecture %s cannot store the scales of an fp8 KV cache", e.config.Arch)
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
	for _, l := range e.layers {
		of, peaks := e.folder.SubBlock(l.to, model.Attention), e.options.Cache[l.from]
		scale := func(name string, peaks []float32) array {
			return array{name: of + name, dtype: "F32", shape: []int{1}, write: writeFloats([]float32{packed.ScaleE4M3(peaks)})}
		}
		list = append(list, scale(".k_scale", peaks.Keys), scale(".v_scale", peaks.Values))
	}
	return list
}

// hfCacheBytes returns the size of the scales of a cache in FP8 in model.safetensors.
func hfCacheBytes(c model.Config) int64 {
	e := hfExport{config: c, folder: c, options: HFOptions{Cache: make([]model.CachePeaks, c.Layers)}}
	for i := range c.Layers {
		e.layers = append(e.layers, hfLayer{from: i, to: i})
	}
	return storedBytes(e.cacheArrays()...)
}
