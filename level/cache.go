package level

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/quant"
)

// CacheType is a way to store the keys or the values of a context.
type CacheType = quant.CacheType

// CacheFP8 is the name of vLLM's type of 8 bits.
const CacheFP8 = "fp8"

// GGMLCacheTypes is [quant.GGMLCacheTypes].
var GGMLCacheTypes = quant.GGMLCacheTypes

// ParseCacheType forwards to [quant.ParseCacheType].
func ParseCacheType(name string) (CacheType, error) { return quant.ParseCacheType(name) }

// Cached returns the units of a variant of a model that keep keys and values in types of a
// runtime's cache. peaks, one of each block, says how large they become, which calibrated types
// need; for others it may be nil. If only the matrices of the model are known, the units carry
// nothing but names, which is enough for llama.cpp.
func Cached(keys, values CacheType, c model.Config, peaks []model.CachePeaks) (model.Variant, error) {
	v := model.Variant{}
	known := !c.Listed()
	for _, of := range []struct {
		unit string
		kind CacheType
	}{{model.CacheKeys, keys}, {model.CacheValues, values}} {
		r := model.Replacement{Name: of.kind.String()}
		var err error
		switch {
		case !known:
		case !of.kind.Calibrated() && c.LocalHeadDim > 0:
			r.Layers = make([]model.Rounding, c.Layers)
			for i := 0; i < c.Layers && err == nil; i++ {
				r.Layers[i], err = cacheRounding(of.unit, of.kind, c.HeadDimOf(i), model.CachePeaks{})
			}
		case !of.kind.Calibrated():
			r.Inputs, err = cacheRounding(of.unit, of.kind, c.HeadDim, model.CachePeaks{})
		case len(peaks) != c.Layers:
			err = errors.New("level: a KV cache of type " + r.Name + " needs calibration")
		default:
			r.Source = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, peaks)))
			r.Layers = make([]model.Rounding, c.Layers)
			for i, p := range peaks {
				if p.Keys != nil && err == nil {
					r.Layers[i], err = cacheRounding(of.unit, of.kind, c.HeadDimOf(i), p)
				}
			}
		}
		if err != nil {
			return nil, err
		}
		v[of.unit] = r
	}
	return v, nil
}

// cacheRounding returns how a type rounds the keys or the values of a block.
func cacheRounding(unit string, t CacheType, head int, peaks model.CachePeaks) (model.Rounding, error) {
	if unit == model.CacheKeys {
		return t.Keys(head, peaks.Keys)
	}
	return t.Values(head, peaks.Values)
}
