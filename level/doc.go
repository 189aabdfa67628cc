// Package level defines the ways to compress a part of a model. A unit is a part that is compressed
// on its own, such as a matrix. A level is one way to store a unit, such as a quantization type or
// a sparsity.
//
// One table lists each level's name, parameters and exact size, the calibration statistics that it
// needs, and the runtimes that load it. The package also reads configuration files, which assign a
// level to each unit.
//
//	l, err := level.Parse("gptq-3b-g64")
//	size := l.Bytes(rows, cols)      // exact, before anything is built
//	packed, err := l.Build(w, rows, cols, f)
//
// Here f holds the statistics of the module's inputs; see [NewFactor] and its example. It is nil
// for levels that need no calibration, such as rtn-4b-g64.
//
// A [Level] is a comparable value, and its name is used in files and messages. To add a compression
// method, implement it in package quant or prune and add a row to [Methods].
//
// Package bank stores levels after they are built.
package level
