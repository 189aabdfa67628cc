package llama

import (
	"encoding/binary"
	"math"
	"time"
)

// The methods of [Server], as package net/rpc calls them.
const (
	MethodOpen    = "Llama.Open"
	MethodLoad    = "Llama.Load"
	MethodWrite   = "Llama.Write"
	MethodTeach   = "Llama.Teach"
	MethodScore   = "Llama.Score"
	MethodWatch   = "Llama.Watch"
	MethodSums    = "Llama.Sums"
	MethodExperts = "Llama.Experts"
	MethodPredict = "Llama.Predict"
	MethodAnswer  = "Llama.Answer"
	MethodEnds    = "Llama.Ends"
	MethodMemory  = "Llama.Memory"
	MethodCache   = "Llama.Cache"
	MethodAside   = "Llama.Aside"
	MethodTime    = "Llama.Time"

	MethodContinuations = "Llama.Continuations"
)

// Ready is the line by which a child says that it serves.
const Ready = "paretopress llama.cpp 1\n"

// NotFinite is the error of a method whose model has computed a NaN. Only the text of an error
// reaches the parent.
const NotFinite = "the model's output is not finite"

// None stands for a missing argument or answer.
type None struct{}

// Library describes the libraries in a folder.
type Library struct {
	Folder  string   `json:"folder"`
	Version string   `json:"version"` // of llama.cpp, and of ggml
	Devices []Device `json:"devices"`
	// StopsEarly is set if [MethodWatch] computes the model only as far as the watched inputs.
	StopsEarly bool `json:"-"`
}

// Device is something that llama.cpp computes on.
type Device struct {
	Name        string `json:"name"` // CPU, CUDA0, Vulkan1, Metal
	Description string `json:"description"`
	GPU         bool   `json:"gpu"`
	Integrated  bool   `json:"integrated,omitempty"` // a GPU that shares the processor's memory
	Free        int64  `json:"free_bytes"`
	Total       int64  `json:"total_bytes"`
}

// LoadArgs say what to load and how.
type LoadArgs struct {
	Path    string   // GGUF file
	Names   []string // of its tensors
	Device  string   // by name; "" is the CPU
	Blocks  int      // how many of the last blocks the device holds, the head being one more; -1: all
	Threads int
	Exact   bool  // keys and values in float32 and no fused attention
	Memory  int64 // bytes for the predictions of teachers
	// AsRun loads the file as a runtime does, whose products round activations too. Its weights
	// cannot be overwritten. The predictions of teachers stay.
	AsRun bool
	// Unpacked keeps a file that is loaded AsRun from being repacked for the CPU's faster kernels.
	Unpacked bool
	// FreeCoresOnly uses fewer than Threads threads while other programs keep cores busy.
	FreeCoresOnly bool
}

// Weight is a tensor that the model reads.
type Weight struct {
	Name  string
	Type  int32 // ggml's number of the type in which it was loaded
	Bytes int64
	// SharesInput is set if the model multiplies an earlier weight by the same input.
	SharesInput bool
}

// RowsAtOnce is the largest number of positions that are computed at a time: it bounds the memory
// for logits.
const RowsAtOnce = 512

// WriteArgs overwrite a part of a tensor.
type WriteArgs struct {
	Name   string
	Offset int64
	Data   []byte // in the tensor's type
}

// TeachArgs keep the predictions of the weights as they are.
type TeachArgs struct {
	Key    string // by which Score finds them
	Window []int32
	Skip   int // predictions at the start of the window that are left out
}

// ScoreArgs score the weights as they are.
type ScoreArgs struct {
	Key    string // of the teacher; "": none
	Window []int32
	Skip   int // as for the teacher
	Batch  int // tokens that are computed together, a divisor of [RowsAtOnce]; 0: RowsAtOnce
	// Rows lists the tokens over which the predictions are normalized, and TaughtRows has the
	// teacher's id of each. If they are nil, all tokens count whose ids both models have.
	Rows, TaughtRows []int32
}

// Scored has a number for each token of a window but the first and the skipped ones, in nats.
type Scored struct {
	Untaught bool // the teacher is not, or no longer, in memory: there are no scores
	NLL, KL  []float64
	Top      []int32 // the most probable token in the place of each
	SameTop  int     // positions at which the teacher has the same most probable token
}

// ContinuationArgs name windows whose last tokens are scored, given the tokens before them.
type ContinuationArgs struct {
	Windows [][]int32
	Starts  []int   // index of the first scored token of each window, at least 1
	Rows    []int32 // the tokens over which the predictions are normalized; nil: all
}

// WatchArgs sum over what matrices are multiplied by.
type WatchArgs struct {
	Window []int32
	Names  []string // tensors
	Grams  bool     // XᵀX; otherwise its diagonal alone
	// With Grams, the experts of a stack share one sum, and each has a diagonal of its own beside
	// it: for the tensors named here the whole XᵀX.
	Own []string
}

// Inputs describe the sums of the inputs that some matrices share. Of a tensor of experts, each has
// its own.
type Inputs struct {
	Names  []string // in the order in which the model uses them
	Cols   int
	Tokens []int // positions, for each expert
	Reads  []int // as Tokens, even if all experts share one sum; nil: there is one
	// Peak is the largest sum of the magnitudes in a block of 32 inputs. It comes with XᵀX only.
	Peak float32
}

// SumsArgs take numbers out of the sums.
type SumsArgs struct {
	Name     string // the first of its group
	Expert   int
	Own      bool // of the sums beside the one that experts share: see WatchArgs
	From, To int  // rows of the Gram matrix; a diagonal is one row
}

// ExpertsArgs measure what experts add to the output of their layers.
type ExpertsArgs struct {
	Window []int32
	Names  []string // tensors: the last matrices of the experts, a stack for each layer
}

// Contribution has a number for each expert of a layer.
type Contribution struct {
	Name   string    // of the stack
	Tokens []int     // that were routed to the expert
	Norms  []float64 // sum over these of the norm of what it added to the output
}

// Floats are numbers in the order of the machine.
type Floats struct{ Data []byte }

// PredictArgs continue a text.
type PredictArgs struct {
	Tokens []int32 // to add to the text
	Room   int     // begin a new text, of up to so many tokens; 0: go on
}

// AnswerArgs add tokens to several texts at once, as a server does for its clients. The reply is the
// most probable next token of each.
type AnswerArgs struct {
	// Slots and Room, unless they are 0, end all texts and make room for so many, of so many tokens
	// each. The first call needs them, and the first after another method has computed something.
	// One call adds at most Room tokens.
	Slots, Room int
	Texts       []Addition
}

// TimeArgs add so many tokens to the text of a model that was set aside, which has At tokens.
type TimeArgs struct{ Model, At, Tokens int }

// Took is the time of a call: on the clock, and of all threads on a processor; 0 if that is not
// known.
type Took struct{ Wall, Processor time.Duration }

// Addition adds tokens to the text in a slot.
type Addition struct {
	Slot   int
	At     int // number of tokens that the text has; 0 begins another text
	Tokens []int32
}

// Values returns a copy of the numbers.
func (f Floats) Values() []float32 {
	x := make([]float32, len(f.Data)/4)
	for i := range x {
		x[i] = math.Float32frombits(binary.NativeEndian.Uint32(f.Data[4*i:]))
	}
	return x
}

// CacheArgs say how keys and values are kept.
type CacheArgs struct {
	Rounds       bool  // as the types do; otherwise as the model was loaded
	Keys, Values int32 // ggml's numbers of their types
}

// MemoryArgs say what llama.cpp is to hold.
type MemoryArgs struct {
	Path         string // GGUF file
	Device       string // by name; "" is the CPU
	Context      int    // tokens
	Batch        int    // tokens that are computed together; 0: 512
	Keys, Values int32  // ggml's numbers of their types
}

// MemoryUse is what llama.cpp says that it allocates, in bytes, in steps of 0.01 MiB.
type MemoryUse struct {
	Weights int64 // buffers of the model
	Cache   int64 // keys, values and states
	Compute int64 // activations and logits
}
