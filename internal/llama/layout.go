//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"bytes"
	"errors"
	"unsafe"
)

// modelParams and ctxParams stand for structs that llama.cpp passes by value and changes in many
// releases. They are larger than the real ones, which does no harm: what follows the real struct, on
// the stack or behind a pointer, is not read. Their fields are found by their default values.
type (
	modelParams struct{ words [16]uint64 }
	ctxParams   struct{ words [25]uint64 } // with 6 registers for other arguments, all that purego passes
)

// at has the places of fields: in params in 32-bit words, unless it says bytes, and in ggml_tensor in
// bytes.
var at struct {
	layers, loading, lazy, repack int // repack in bytes
	fused, callback, cache        int
	unified                       int // in bytes; 0 if it was not found
	shape, strides, source        uintptr
}

// bufferAt is the place of a tensor's buffer, which follows its type.
const bufferAt = 8

func ints[T any](p *T) []int32 {
	return unsafe.Slice((*int32)(unsafe.Pointer(p)), unsafe.Sizeof(*p)/4)
}

// findLayout finds the places of all fields that are used, or says what is not as expected.
func findLayout() error {
	m, p := c.ModelParams(), c.CtxParams()
	if err := findModelParams(&m); err != nil {
		return err
	}
	if err := findCtxParams(ints(&p)); err != nil {
		return err
	}
	findUnified(&p)
	return findTensor()
}

// findModelParams expects devices, overrides of buffers, n_gpu_layers, split_mode, load_mode,
// lazy_mode and, after more, flags of which only use_extra_bufts is set. Versions without lazy_mode
// have main_gpu in its place, which is 0 by default.
func findModelParams(m *modelParams) error {
	w := ints(m)
	if w[4] != -1 || w[5] != 1 || w[6] != -1 {
		return errors.New("llama_model_params are not as expected")
	}
	at.layers, at.loading, at.lazy, at.repack = 4, 6, 7, 0
	bytes := unsafe.Slice((*byte)(unsafe.Pointer(m)), unsafe.Sizeof(*m))
	for i := 40; i < len(bytes); i++ {
		if bytes[i] == 0 {
			continue
		}
		if at.repack != 0 || bytes[i] != 1 {
			return errors.New("llama_model_params have more than one flag set")
		}
		at.repack = i
	}
	if at.repack == 0 {
		return errors.New("llama_model_params have no flag set")
	}
	return nil
}

// findCtxParams expects n_ctx, n_batch, n_ubatch and n_seq_max; somewhere the types of positions,
// pooling, attention and flash attention before rope_freq_base; and after them the callback with its
// argument before the two types of the cache.
func findCtxParams(w []int32) error {
	if w[0] != 512 || w[1] != 2048 || w[2] != 512 || w[3] != 1 {
		return errors.New("llama_context_params do not begin as expected")
	}
	at.fused, at.callback = 0, 0
	for i := 4; i+4 < len(w); i++ {
		if at.fused == 0 && w[i] == -1 && w[i+1] == -1 && w[i+2] == -1 && w[i+3] == -1 && w[i+4] == 0 {
			at.fused = i + 3
		}
		if at.fused != 0 && i%2 == 0 && w[i] == typeF16 && w[i+1] == typeF16 && w[i-1]|w[i-2]|w[i-3]|w[i-4] == 0 {
			at.callback, at.cache = i-4, i
			return nil
		}
	}
	return errors.New("llama_context_params lack the callback or the type of attention")
}

// findUnified looks for the flags embeddings, offload_kqv, no_perf, op_offload, swa_full and
// kv_unified, of which the middle four are set. Only speed depends on finding them.
func findUnified(p *ctxParams) {
	flags := []byte{0, 1, 1, 1, 1, 0}
	at.unified = 0
	if i := bytes.Index(p.bytes(), flags); i >= 0 {
		at.unified = i + len(flags) - 1
	}
}

func (p *ctxParams) bytes() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(p)), unsafe.Sizeof(*p))
}

// findTensor finds the fields of ggml_tensor in a product whose operands are known.
func findTensor() error {
	s := newScope(8, 0)
	defer c.FreeScope(s)
	a, b := newTensor(s, typeF32, 6, 11), newTensor(s, typeF32, 6, 13)
	p := c.MulMat(s, a, b)
	at.shape, at.strides, at.source = 0, 0, 0
	for i := uintptr(0); i < 256; i += 8 {
		switch {
		case field[int64](p, i) == 11 && field[int64](p, i+8) == 13:
			at.shape = i
		case field[uint64](p, i) == 4 && field[uint64](p, i+8) == 44:
			at.strides = i
		case field[tensor](p, i) == a && field[tensor](p, i+8) == b:
			at.source = i
		}
	}
	if at.shape == 0 || at.strides == 0 || at.source == 0 || c.Op(p) != "MUL_MAT" || field[int32](p, 0) != typeF32 || field[int32](newTensor(s, typeF16, 4), 0) != typeF16 {
		return errors.New("ggml_tensor is not as expected")
	}
	return nil
}

// set asks for weights that may be overwritten, all of them on a device; nil is the CPU.
func (p *modelParams) set(devices *[2]device, layers int32) {
	p.setAsRun(devices, layers, false)
	w := ints(p)
	w[at.loading] = 0 // read, neither mapped nor locked
	w[at.lazy] = 0    // also tables of embeddings above 4 GiB, which are mapped otherwise
}

// setAsRun asks for weights as a runtime holds them.
func (p *modelParams) setAsRun(devices *[2]device, layers int32, repack bool) {
	p.words[0] = uint64(uintptr(unsafe.Pointer(devices)))
	ints(p)[at.layers] = layers
	if !repack {
		unsafe.Slice((*byte)(unsafe.Pointer(p)), unsafe.Sizeof(*p))[at.repack] = 0
	}
}

// set sizes a context for windows of up to n tokens, of which rows are computed at a time.
func (p *ctxParams) set(n, rows int, exact bool, callback uintptr) {
	w := ints(p)
	w[0], w[1], w[2] = int32(n), int32(n), int32(rows)
	p.words[at.callback/2] = uint64(callback)
	if exact {
		w[at.fused], w[at.cache], w[at.cache+1] = 0, typeF32, typeF32
	}
}

// share gives each of several texts the room that [ctxParams.set] has made for one.
func (p *ctxParams) share(texts int) {
	const step = 256 // to which llama.cpp rounds the room of a text
	w := ints(p)
	w[0], w[3] = (w[0]+step-1)/step*step*int32(texts), int32(texts)
}

// unify lets several texts share one KV cache, so that a token can belong to more than one of them.
func (p *ctxParams) unify(texts int) {
	ints(p)[3] = int32(texts)
	p.bytes()[at.unified] = 1
}

// field reads a field of a struct of ggml.
func field[T any](t tensor, offset uintptr) T {
	return *(*T)(unsafe.Add(*(*unsafe.Pointer)(unsafe.Pointer(&t)), offset))
}

// shape returns the sizes of a tensor, innermost dimension first.
func (t tensor) shape() [4]int64 { return field[[4]int64](t, at.shape) }

// rows returns the number of rows of a tensor, in all of its outer dimensions.
func (t tensor) rows() int64 {
	n := t.shape()
	return n[1] * n[2] * n[3]
}

// stride returns the distance of rows in bytes.
func (t tensor) stride() uintptr { return field[[4]uintptr](t, at.strides)[1] }

// source returns an operand of a node, 0 if it has none.
func (t tensor) source(i int) tensor { return field[tensor](t, at.source+uintptr(i)*8) }

// kind returns the type of a tensor's numbers.
func (t tensor) kind() int32 { return field[int32](t, 0) }

// buffer returns where a tensor lies.
func (t tensor) buffer() handle { return field[handle](t, bufferAt) }
