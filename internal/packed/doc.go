// Package packed implements the storage formats of compressed weight matrices: pruned ones with a
// bit mask ([Bitmask]), integers in groups ([Grouped], and with other scales [Affine],
// [BlockFloat] and [DualGrained]), codebooks ([Codebook], [SharedCodebook]), shared tiles
// ([SharedTiles]), blocks of ggml types ([GGML]) and of bitsandbytes ([BitsAndBytes]), and 8-bit
// floats ([FP8], [E5M2]). [Scaled], [Sparse] and [LowRank] add factors of columns, outliers and a
// product of low rank to another format. Formats are built from numbers that are already rounded,
// decode rows exactly, and know their size.
//
// Choosing and rounding weights belongs in packages prune and quant, files in bank and export, and
// fast decoding in internal/kernel.
package packed
