//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"unsafe"

	"github.com/ebitengine/purego"
)

// Loads reports whether this program can load shared libraries.
const Loads = true

// ErrStatic is the error of programs that cannot.
var ErrStatic error

// Handles of llama.cpp and ggml.
type (
	handle  uintptr // of a model, a context, a vocabulary or a buffer
	tensor  uintptr
	graph   uintptr
	backend uintptr
	device  uintptr
	scope   uintptr // ggml_context: descriptions of tensors
)

// Types of ggml's tensors.
const (
	typeF32 = 0
	typeF16 = 1
	typeI32 = 26
)

// scopeParams is ggml_init_params.
type scopeParams struct {
	size    uintptr
	_       uintptr // memory of the caller's
	noAlloc uint64  // bool and padding
}

// c has the functions of the libraries under their names. There is one set of libraries a process.
var c struct {
	Version      func() string                                                      `c:"llama_version"`
	GGMLVersion  func() string                                                      `c:"ggml_version"`
	Init         func()                                                             `c:"llama_backend_init"`
	ModelParams  func() modelParams                                                 `c:"llama_model_default_params"`
	CtxParams    func() ctxParams                                                   `c:"llama_context_default_params"`
	LoadModel    func(path string, p modelParams) handle                            `c:"llama_model_load_from_file"`
	FreeModel    func(handle)                                                       `c:"llama_model_free"`
	IsRecurrent  func(model handle) bool                                            `c:"llama_model_is_recurrent"`
	IsHybrid     func(model handle) bool                                            `c:"llama_model_is_hybrid"`
	NewContext   func(model handle, p ctxParams) handle                             `c:"llama_init_from_model"`
	FreeContext  func(handle)                                                       `c:"llama_free"`
	LastLogits   func(c handle, i int32) unsafe.Pointer                             `c:"llama_get_logits_ith"`
	Memory       func(handle) handle                                                `c:"llama_get_memory"`
	ClearMemory  func(memory handle, data bool)                                     `c:"llama_memory_clear"`
	RemoveText   func(memory handle, text, from, to int32) bool                     `c:"llama_memory_seq_rm"`
	SetThreads   func(c handle, generation, batch int32)                            `c:"llama_set_n_threads"`
	Vocab        func(model handle) handle                                          `c:"llama_model_get_vocab"`
	Words        func(vocab handle) int32                                           `c:"llama_vocab_n_tokens"`
	IsEnd        func(vocab handle, token int32) bool                               `c:"llama_vocab_is_eog"`
	LlamaLog     func(callback, user uintptr)                                       `c:"llama_log_set"`
	Log          func(callback, user uintptr)                                       `c:"ggml_log_set"`
	LoadBackends func(dir string)                                                   `c:"ggml_backend_load_all_from_path"`
	LoadDefaults func()                                                             `c:"ggml_backend_load_all"`
	Devices      func() uintptr                                                     `c:"ggml_backend_dev_count"`
	Device       func(uintptr) device                                               `c:"ggml_backend_dev_get"`
	DeviceName   func(device) string                                                `c:"ggml_backend_dev_name"`
	Description  func(device) string                                                `c:"ggml_backend_dev_description"`
	DeviceType   func(device) int32                                                 `c:"ggml_backend_dev_type"`
	DeviceMemory func(d device, free, total *uintptr)                               `c:"ggml_backend_dev_memory"`
	NewBackend   func(d device, params uintptr) backend                             `c:"ggml_backend_dev_init"`
	FreeBackend  func(backend)                                                      `c:"ggml_backend_free"`
	Registry     func(device) uintptr                                               `c:"ggml_backend_dev_backend_reg"`
	Procedure    func(registry uintptr, name string) uintptr                        `c:"ggml_backend_reg_get_proc_address"`
	BufferType   func(backend) uintptr                                              `c:"ggml_backend_get_default_buffer_type"`
	OnHost       func(buffer handle) bool                                           `c:"ggml_backend_buffer_is_host"`
	Compute      func(backend, graph) int32                                         `c:"ggml_backend_graph_compute"`
	Alloc        func(scope, backend) handle                                        `c:"ggml_backend_alloc_ctx_tensors"`
	AllocTensor  func(buffer handle, t tensor, data uintptr) int32                  `c:"ggml_backend_tensor_alloc"`
	FreeBuffer   func(handle)                                                       `c:"ggml_backend_buffer_free"`
	NewPlanner   func(bufferType uintptr) handle                                    `c:"ggml_gallocr_new"`
	FreePlanner  func(handle)                                                       `c:"ggml_gallocr_free"`
	Plan         func(handle, graph) bool                                           `c:"ggml_gallocr_alloc_graph"`
	Set          func(t tensor, data unsafe.Pointer, offset, size uintptr)          `c:"ggml_backend_tensor_set"`
	Get          func(t tensor, data unsafe.Pointer, offset, size uintptr)          `c:"ggml_backend_tensor_get"`
	Name         func(tensor) string                                                `c:"ggml_get_name"`
	Op           func(tensor) string                                                `c:"ggml_op_desc"`
	Bytes        func(tensor) uintptr                                               `c:"ggml_nbytes"`
	Data         func(tensor) uintptr                                               `c:"ggml_get_data"`
	NewScope     func(scopeParams) scope                                            `c:"ggml_init"`
	FreeScope    func(scope)                                                        `c:"ggml_free"`
	TensorSize   func() uintptr                                                     `c:"ggml_tensor_overhead"`
	GraphSize    func(size uintptr, gradients bool) uintptr                         `c:"ggml_graph_overhead_custom"`
	NewGraph     func(s scope, size uintptr, gradients bool) graph                  `c:"ggml_new_graph_custom"`
	Expand       func(graph, tensor)                                                `c:"ggml_build_forward_expand"`
	SetOutput    func(tensor)                                                       `c:"ggml_set_output"`
	NewTensor    func(s scope, typ, dims int32, shape *int64) tensor                `c:"ggml_new_tensor"`
	MulMat       func(scope, tensor, tensor) tensor                                 `c:"ggml_mul_mat"`
	Mul          func(scope, tensor, tensor) tensor                                 `c:"ggml_mul"`
	Add          func(scope, tensor, tensor) tensor                                 `c:"ggml_add"`
	Scale        func(s scope, t tensor, by float32) tensor                         `c:"ggml_scale"`
	Tanh         func(scope, tensor) tensor                                         `c:"ggml_tanh"`
	Sub          func(scope, tensor, tensor) tensor                                 `c:"ggml_sub"`
	SumRows      func(scope, tensor) tensor                                         `c:"ggml_sum_rows"`
	SoftMax      func(scope, tensor) tensor                                         `c:"ggml_soft_max"`
	Argmax       func(scope, tensor) tensor                                         `c:"ggml_argmax"`
	GetRows      func(s scope, t, rows tensor) tensor                               `c:"ggml_get_rows"`
	Transpose    func(scope, tensor) tensor                                         `c:"ggml_transpose"`
	Cont         func(scope, tensor) tensor                                         `c:"ggml_cont"`
	Copy         func(s scope, from, to tensor) tensor                              `c:"ggml_cpy"`
	Reshape2     func(s scope, t tensor, a, b int64) tensor                         `c:"ggml_reshape_2d"`
	Reshape3     func(s scope, t tensor, a, b, c int64) tensor                      `c:"ggml_reshape_3d"`
	View2        func(s scope, t tensor, a, b int64, stride, offset uintptr) tensor `c:"ggml_view_2d"`
}

// open loads the libraries of a folder with their backends, and checks that structs are as expected
// before anything else runs. ggml can be a package of its own, as Homebrew has it: then the system
// finds its libraries, and ggml its backends.
func open(dir string) error {
	var libs []uintptr
	elsewhere := ""
	for _, name := range []string{"ggml-base", "ggml", "llama"} { // each needs those before it
		path := library(dir, name)
		if path == "" && name == "llama" {
			return fmt.Errorf("%s has no %s", dir, libraryName(name))
		}
		if path == "" {
			elsewhere = libraryName(name)
			continue
		}
		lib, err := load(path)
		if err != nil && elsewhere != "" {
			return fmt.Errorf("%s has no %s, and the system finds none: the installation of llama.cpp is incomplete", dir, elsewhere)
		}
		if err != nil {
			return fmt.Errorf("%s cannot be loaded: %w", filepath.Base(path), err)
		}
		libs = append(libs, lib)
	}
	if missing := append(bind(libs, &c), bindBatches(libs)...); len(missing) > 0 {
		return wrongVersion(dir, "it lacks "+strings.Join(missing, ", "))
	}
	listen()
	c.LoadBackends(dir)
	if c.Devices() == 0 {
		c.LoadDefaults() // from the folder that ggml was built for
	}
	if c.Devices() == 0 {
		return fmt.Errorf("%s: llama.cpp finds no device, not even the CPU: the installation is incomplete", dir)
	}
	c.Init()
	if err := findLayout(); err != nil {
		return wrongVersion(dir, err.Error())
	}
	return nil
}

// bind fills the struct of functions that table points to. It returns the names of the functions
// that the libraries lack.
func bind(libs []uintptr, table any) (missing []string) {
	v := reflect.ValueOf(table).Elem()
	for i := range v.NumField() {
		name, found := v.Type().Field(i).Tag.Get("c"), false
		for _, lib := range libs {
			if at := symbol(lib, name); at != 0 {
				purego.RegisterFunc(v.Field(i).Addr().Interface(), at)
				found = true
				break
			}
		}
		if !found {
			missing = append(missing, name)
		}
	}
	return missing
}

// wrongVersion returns the error for libraries whose functions or structs are not the ones that
// this package knows.
func wrongVersion(dir, cause string) error {
	if c.Version == nil {
		return fmt.Errorf("llama.cpp in %s is older than version %s, which this program needs: %s", dir, oldest, installAdvice())
	}
	return fmt.Errorf("llama.cpp %s in %s is not compatible with this program (%s), which works with versions %s to %s: %s",
		c.Version(), dir, cause, oldest, newest, UseRelease)
}

// These versions have been tested. Others work if their structs can be read.
const oldest, newest = "0.4.0", "0.9.0"
