//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"runtime"
	"unsafe"
)

// batchAPI has llama_process and the functions that build its batches. llama.cpp 0.7.0 has them,
// and 0.5.0 does not.
var batchAPI struct {
	New         func(context handle) handle                           `c:"llama_batch_ext_init"`
	Free        func(batch handle)                                    `c:"llama_batch_ext_free"`
	Add         func(batch handle, sequence, token int32) int32       `c:"llama_batch_ext_add_token"`
	AddSequence func(batch handle, index, sequence int32) bool        `c:"llama_batch_ext_add_seq"`
	SetPosition func(batch handle, index int32, position *int32) bool `c:"llama_batch_ext_set_pos"`
	SetLogits   func(batch handle, index int32, wanted bool) bool     `c:"llama_batch_ext_set_output_logits"`
	Process     func(context handle, kind int32, batch handle) int32  `c:"llama_process"`
}

// processDecode is LLAMA_PROCESS_TYPE_DECODE.
const processDecode = 1

// legacyAPI has the function that llama.cpp 1.0.0 deprecates in favour of llama_process.
var legacyAPI struct {
	Decode func(context handle, batch legacyBatch) int32 `c:"llama_decode"`
}

// legacyBatch is llama_batch.
type legacyBatch struct {
	n     int64 // int32 and padding
	token uintptr
	_     uintptr // embeddings in place of tokens
	pos   uintptr
	nSeq  uintptr
	seq   uintptr
	out   uintptr
}

// computeBatch runs a batch in a context and reports whether that succeeded. bindBatches sets it.
var computeBatch func(context handle, tokens []batchToken) bool

// bindBatches selects the newest batch API that the libraries have. If they have neither, it
// returns the names of the missing functions.
func bindBatches(libs []uintptr) (missing []string) {
	missing = bind(libs, &batchAPI)
	switch {
	case len(missing) == 0:
		computeBatch = processBatch
	case len(bind(libs, &legacyAPI)) == 0:
		computeBatch = decodeBatch
	default:
		return missing
	}
	return nil
}

// processBatch runs a batch with llama_process.
func processBatch(context handle, tokens []batchToken) bool {
	batch := batchAPI.New(context)
	defer batchAPI.Free(batch)
	for _, t := range tokens {
		index := batchAPI.Add(batch, t.sequences[0], t.id)
		if index < 0 || !batchAPI.SetPosition(batch, index, &t.position) || !batchAPI.SetLogits(batch, index, t.logits) {
			return false
		}
		for _, sequence := range t.sequences[1:] {
			if !batchAPI.AddSequence(batch, index, sequence) {
				return false
			}
		}
	}
	return batchAPI.Process(context, processDecode, batch) == 0
}

// decodeBatch runs a batch with llama_decode.
func decodeBatch(context handle, tokens []batchToken) bool {
	var pin runtime.Pinner // llama.cpp keeps pointers to the arrays while it calls back into Go
	defer pin.Unpin()
	n := len(tokens)
	ids, positions, counts, logits := make([]int32, n), make([]int32, n), make([]int32, n), make([]bool, n)
	sequences := make([]uintptr, n+1) // a null pointer ends the list
	for i, t := range tokens {
		ids[i], positions[i], counts[i], logits[i] = t.id, t.position, int32(len(t.sequences)), t.logits
		sequences[i] = address(&pin, t.sequences)
	}
	batch := legacyBatch{
		n: int64(n), token: address(&pin, ids), pos: address(&pin, positions),
		nSeq: address(&pin, counts), seq: address(&pin, sequences), out: address(&pin, logits),
	}
	return legacyAPI.Decode(context, batch) == 0
}

// address pins a slice and returns its address.
func address[T any](pin *runtime.Pinner, x []T) uintptr {
	pin.Pin(&x[0])
	return uintptr(unsafe.Pointer(&x[0]))
}
