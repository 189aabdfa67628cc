// Package imatrix reads and writes llama.cpp's importance matrix (imatrix) files. For each weight
// matrix, such a file holds the mean squares of the input activations on some calibration data. The
// tool llama-imatrix writes these files, and llama-quantize reads them.
//
//	f, err := imatrix.Parse(data)
//	...
//	squares, err := f.MeanSquares("blk.0.ffn_down.weight", 1, 1536)
//
// There are two formats: GGUF, and an older one whose files are often called imatrix.dat.
package imatrix
