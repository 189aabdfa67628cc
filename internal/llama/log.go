//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"os"
	"strings"
	"sync"
	"unsafe"

	"github.com/ebitengine/purego"
)

// errorLevel is the level of errors in ggml's log.
const errorLevel = 4

// log holds what llama.cpp has logged as errors since the last call of said.
var log struct {
	sync.Mutex
	text      strings.Builder
	recording bool            // see [record]
	all       strings.Builder // of every level
}

// listen takes llama.cpp's log. Errors go to standard error too: if they end the process, its parent
// finds them there.
func listen() {
	callback := purego.NewCallback(func(level int32, text unsafe.Pointer, _ uintptr) uintptr {
		log.Lock()
		defer log.Unlock()
		if level != errorLevel && !log.recording {
			return 0
		}
		n := 0
		for *(*byte)(unsafe.Add(text, n)) != 0 {
			n++
		}
		line := unsafe.Slice((*byte)(text), n)
		if log.recording {
			log.all.Write(line)
		}
		if level != errorLevel {
			return 0
		}
		log.text.Write(line)
		_, _ = os.Stderr.Write(line) // nobody listens if it fails
		return 0
	})
	c.Log(callback, 0)
	c.LlamaLog(callback, 0)
}

// said returns the reason that llama.cpp gave last, for the end of an error.
func said() string {
	log.Lock()
	defer log.Unlock()
	lines := strings.Split(strings.TrimSpace(log.text.String()), "\n")
	log.text.Reset()
	reason := lines[0] // what follows are the callers that failed with it
	if _, after, ok := strings.Cut(reason, ": error loading model: "); ok {
		reason = after
	}
	if reason == "" {
		return ""
	}
	return ": " + reason
}
