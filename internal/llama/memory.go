//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"bytes"
	"errors"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"unsafe"
)

// bufferSize matches the lines in which llama.cpp says what it allocates.
var bufferSize = regexp.MustCompile(`(\w+) buffer size = +([\d.]+) MiB`)

// Memory loads a file as llama-server does, beside the model that is loaded, and returns what
// llama.cpp says of its buffers.
func (s *Server) Memory(a MemoryArgs, out *MemoryUse) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	record(true)
	defer record(false)
	mp := c.ModelParams()
	devices := &[2]device{deviceNamed(a.Device)}
	var pin runtime.Pinner
	pin.Pin(devices)
	defer pin.Unpin()
	mapped := ints(&mp)[at.loading]
	mp.set(devices, -1)
	ints(&mp)[at.loading] = mapped
	m := c.LoadModel(a.Path, mp)
	if m == 0 {
		return loadError()
	}
	defer c.FreeModel(m)
	p := c.CtxParams()
	if err := p.serve(a); err != nil {
		return err
	}
	x := c.NewContext(m, p)
	if x == 0 {
		return errors.New("llama.cpp cannot make the context" + said())
	}
	c.FreeContext(x)
	for _, line := range bufferSize.FindAllStringSubmatch(record(false), -1) {
		mib, err := strconv.ParseFloat(line[2], 64)
		if err != nil {
			return err
		}
		bytes := int64(mib * (1 << 20))
		switch line[1] {
		case "model":
			out.Weights += bytes
		case "compute", "output":
			out.Compute += bytes
		default: // KV, RS, rotation
			out.Cache += bytes
		}
	}
	return nil
}

// serve sets a context as llama-server does for one text at a time, with flash attention.
func (p *ctxParams) serve(a MemoryArgs) error {
	w := ints(p)
	w[0], w[at.fused], w[at.cache], w[at.cache+1] = int32(a.Context), 1, a.Keys, a.Values
	if a.Batch > 0 {
		w[2] = int32(a.Batch) // n_ubatch, after n_ctx and n_batch
	}
	flags := unsafe.Slice((*byte)(unsafe.Pointer(p)), unsafe.Sizeof(*p))
	// embeddings, offload_kqv, no_perf, op_offload, swa_full, kv_unified
	first := bytes.Index(flags[4*at.cache+8:], []byte{0, 1, 1, 1, 1, 0})
	if first < 0 {
		return errors.New("llama_context_params lack the flags of the cache")
	}
	flags = flags[4*at.cache+8+first:]
	flags[4], flags[5] = 0, 1
	return nil
}

// record begins or ends to keep all that llama.cpp logs, and returns what it has kept.
func record(on bool) string {
	log.Lock()
	defer log.Unlock()
	kept := log.all.String()
	log.recording, log.all = on, strings.Builder{}
	return kept
}
