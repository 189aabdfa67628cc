package export

import (
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// mlx-vlm and mlx-swift-lm build Gemma 3 with a separate head and fill it from the tied embedding, so
// config.json must give the head the embedding's quantization. mlx-vlm copies only the codes and
// expects to find the head's scales and biases, whereas mlx-lm refuses these tensors. They therefore
// go into a file of their own, which mlx-lm skips because it reads only model*.safetensors. A whole
// copy of the head would be nine times as large at 4 bits in groups of 64.
const (
	mlxHead      = "lm_head"
	tiedHeadFile = "tied_head.safetensors"
)

// copiesHead reports whether some loaders use a copy of the embedding as the model's head.
func (e mlxExport) copiesHead() bool { return e.config.Arch == "gemma3_text" }

// tiedHead returns the arrays of tiedHeadFile if t is a quantized embedding that needs them, or nil.
func (e mlxExport) tiedHead(t model.MLXTensor, l packed.AffineLayout) []array {
	if !e.copiesHead() || !e.config.TieEmbeddings || t.Unit != e.config.EmbeddingUnit() {
		return nil
	}
	t.Name = mlxHead + ".weight"
	arrays := affineArrays(t, l)[1:] // without the codes
	for i := range arrays {
		arrays[i].file = tiedHeadFile
	}
	return arrays
}
