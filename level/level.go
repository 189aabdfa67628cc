package level

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/prune"
	"github.com/paretopress/paretopress/quant"
)

// DenseBytes is the size of a weight that is not compressed: 16 bits, whatever the file it came
// from uses.
const DenseBytes = 2

// Operator is a way to store the weights of a matrix, with its parameters. Its values are
// comparable.
type Operator interface {
	// String returns the name of the level.
	String() string
	// Fits returns an error if a rows x cols matrix cannot be stored this way.
	Fits(rows, cols int) error
	// Bytes returns the size of a rows x cols matrix, scales and masks included.
	Bytes(rows, cols int) int64
	// Build returns the stored form of w, rows x cols and row-major, which it does not change. f
	// holds statistics of the inputs; it is nil if the method needs none.
	Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error)
}

// Level is one way to store a unit. The zero Level is dense: the unit as in the model.
type Level struct {
	method   *Method  // nil: dense
	operator Operator // nil: dense, drop and a width alone
	channels int      // channels kept in the MLP that the unit is or belongs to; 0: all
	groups   int      // KV heads kept, with their query heads, in the attention that it is or belongs to; 0: all
	rounded  bool     // the inputs are rounded to the method's format of activations
}

// Drop is the level of a unit that is removed: its output is zero.
var Drop = Level{method: methodOf("drop")}

// roundedInputs ends the names of levels whose inputs are rounded to 8 bits.
const roundedInputs = "+a8"

// Parse parses a level's name: a row of [Methods] with its parameters, or a width, groups or a
// pattern joined with such a name, as in width-1024+q8_0 and sparsegpt-2:4+gptq-4b-g128. If the
// method has a format of activations, +a8 after the name rounds the inputs too, as in int8+a8.
// Letters may be small or capital, as in Q4_K.
func Parse(name string) (Level, error) {
	l, err := parseName(name)
	if err != nil {
		if l, err := parseName(strings.ToLower(name)); err == nil {
			return l, nil
		}
	}
	return l, err
}

// parseName parses a name in which all but the names of ggml's types are in small letters.
func parseName(name string) (Level, error) {
	weights, rounded := strings.CutSuffix(name, roundedInputs)
	l, err := parseWeights(weights)
	if err != nil || !rounded {
		return l, err
	}
	if l.Type() != "" || l.operator == nil || l.method.Activations == (quant.Activations{}) {
		return Level{}, fmt.Errorf("level %q: 8-bit activations need integer or FP8 weights, as in int8%s, and do not work with %s", name, roundedInputs, weights)
	}
	l.rounded = true
	return l, nil
}

// parseWeights parses a name without the suffix for inputs.
func parseWeights(name string) (Level, error) {
	first, rest, joined := strings.Cut(name, "+")
	l, err := parse(first)
	switch {
	case err != nil || !joined:
		return l, err
	case !l.Narrower() && !l.Pruned():
		return Level{}, fmt.Errorf("level %q: only a width, groups or a sparsity pattern can be combined with a weight format", name)
	}
	stored, err := parse(rest)
	if err == nil && l.Pruned() {
		return l.join(stored)
	}
	if err == nil && stored.operator == nil {
		err = fmt.Errorf("level %q: %v can be combined with a weight format, but not with %s", name, l, rest)
	}
	return stored.Narrow(l), err
}

// parse parses a name without "+".
func parse(name string) (Level, error) {
	word, _, _ := strings.Cut(name, "-")
	m := methodOf(word)
	if m == nil {
		return Level{}, fmt.Errorf("unknown level %q, want one like %s (paretopress bank levels explains them)", name, strings.Join(examples(), ", "))
	}
	if m.parse != nil {
		op, err := m.parse(name)
		return Level{method: m, operator: op}, err
	}
	switch m.Name {
	case "width":
		n, err := kept(name, "channels", m)
		return Level{method: m, channels: n}, err
	case "groups":
		n, err := kept(name, "KV heads", m)
		return Level{method: m, groups: n}, err
	}
	switch {
	case name != m.Name:
		return Level{}, fmt.Errorf("level %q: %s has no parameters", name, m.Name)
	case m.Name == "dense":
		return Level{}, nil
	}
	return Level{method: m}, nil
}

// kept parses the number of channels or KV heads in a name such as width-1024.
func kept(name, what string, m *Method) (int, error) {
	digits := strings.TrimPrefix(name, m.Name+"-")
	n, err := strconv.Atoi(digits)
	if err != nil || n < 1 || strconv.Itoa(n) != digits {
		return 0, fmt.Errorf("level %q: want a positive number of %s, as in %s", name, what, m.Examples[0])
	}
	return n, nil
}

// Of returns the level of an operator with its parameters.
func Of(op Operator) Level {
	word, _, _ := strings.Cut(op.String(), "-")
	return Level{method: methodOf(word), operator: op}
}

// OfGGML returns the level that rounds to one of [packed.GGMLTypes] without calibration.
func OfGGML(t packed.GGMLType) Level { return mustParse(t.String()) }

// mustParse parses a name that this package has put together.
func mustParse(name string) Level {
	l, err := Parse(name)
	if err != nil {
		panic(err)
	}
	return l
}

// String returns the level's name.
func (l Level) String() string {
	var parts []string
	if l.channels > 0 {
		parts = append(parts, fmt.Sprintf("width-%d", l.channels))
	}
	if l.groups > 0 {
		parts = append(parts, fmt.Sprintf("groups-%d", l.groups))
	}
	switch {
	case l.operator != nil:
		parts = append(parts, l.operator.String())
	case l == Drop:
		return "drop"
	case !l.Narrower():
		return "dense"
	}
	name := strings.Join(parts, "+")
	if l.rounded {
		name += roundedInputs
	}
	return name
}

// Dense reports whether the unit is unchanged.
func (l Level) Dense() bool { return l == Level{} }

// Kept returns the number of channels that the level keeps in the MLP that its unit is or belongs
// to, or the number of KV heads, with the query heads that share them, in attention; 0: all.
func (l Level) Kept() int { return max(l.channels, l.groups) }

// Narrower reports whether the level keeps only a part of the sub-block that its unit is or belongs
// to.
func (l Level) Narrower() bool { return l.Kept() > 0 }

// Narrow returns the level for a module of a sub-block whose level is sub: it keeps as many channels
// or KV heads.
func (l Level) Narrow(sub Level) Level {
	if l.method == nil {
		l.method = sub.method
	}
	l.channels, l.groups = sub.channels, sub.groups
	return l
}

// Stored reports whether the level determines how weights are stored, and not only which are kept.
func (l Level) Stored() bool { return l.operator != nil }

// RoundsInputs reports whether the level rounds the inputs of a module.
func (l Level) RoundsInputs() bool { return l.rounded }

// Inputs returns how the level rounds the inputs of a module, given the module's weights at this
// level; nil: it does not.
func (l Level) Inputs(w model.Weights) model.Rounding {
	if !l.rounded {
		return nil
	}
	stored, _ := w.(packed.Matrix)
	return l.method.Activations.For(stored)
}

// InputsOf returns how a format of 8 bits that a model names rounds the inputs of modules, int8 or
// fp8; nil: no level has it.
func InputsOf(format string) model.Rounding {
	for _, m := range methods {
		if format != "" && m.Activations.String() == format {
			return m.Activations
		}
	}
	return nil
}

// KernelInputs returns how llama.cpp rounds the inputs of a matrix at the level on a CPU; nil if it
// has none of ggml's quantized types. rotation is the size of the blocks in which the matrix is
// rotated, or 0.
func (l Level) KernelInputs(rotation int) model.Rounding {
	if t, ok := l.GGML(); ok {
		return quant.InputsOfGGML(t, rotation)
	}
	return nil
}

// Weights returns the level that stores the same weights and does not round inputs: the one that a
// bank has.
func (l Level) Weights() Level {
	l.rounded = false
	return l
}

// Plain returns the level that stores weights in the same form as l, a type of ggml or integers in
// groups, but rounds them without calibration. A level in any other form is returned as it is.
func (l Level) Plain() Level {
	if t, ok := l.GGML(); ok {
		return OfGGML(t)
	}
	if layout, ok := l.Integers(); ok {
		return mustParse("rtn-" + layout.String())
	}
	if layout, ok := l.Affine(); ok {
		return mustParse("rtn-" + layout.String())
	}
	return l
}

// Needs returns what must be known about the inputs of a module to build the level. A level that
// needs nothing is built on demand, all others come from a bank.
func (l Level) Needs() Need {
	if l.operator == nil {
		return Nothing
	}
	return l.method.Needs
}

// Calibrated reports whether the level can only come from a bank.
func (l Level) Calibrated() bool { return l.Needs() != Nothing }

// Fits returns an error if a rows x cols matrix cannot have the level.
func (l Level) Fits(rows, cols int) error {
	if l.operator == nil {
		return nil
	}
	return l.operator.Fits(rows, cols)
}

// Shape returns the shape at this level of a module of a model.
func (l Level) Shape(c model.Config, m model.Module) (rows, cols int) {
	if !l.Narrower() {
		return m.Rows, m.Cols
	}
	return c.Kept(m, l.Kept())
}

// Bytes returns the stored size of a rows x cols matrix at this level, scales and masks included.
func (l Level) Bytes(rows, cols int) int64 {
	switch {
	case l.operator != nil:
		return l.operator.Bytes(rows, cols)
	case l == Drop:
		return 0
	}
	return DenseBytes * int64(rows) * int64(cols)
}

// MACs returns the number of multiply-adds for a token that a module of the given number of weights
// takes at this level. Removed weights save some only in a pattern, which hardware can use.
func (l Level) MACs(weights int64) int64 {
	if l == Drop {
		return 0
	}
	if keep, of, ok := l.Pattern(); ok {
		return weights * int64(keep) / int64(of)
	}
	return weights
}

// Factor holds what calibrated levels need to know of the inputs of a module. Modules that share an
// input share it.
type Factor = obs.Factor

// NewFactor returns the factor for modules of cols columns, given the Gram matrix Σ x·xᵀ of their
// inputs over a number of tokens, cols x cols and row-major, as method Calibrate of an engine's
// model computes them. It takes a copy, which it shrinks towards the diagonal as runs do, since
// levels would otherwise follow the calibration text too closely. A matrix of another size or with
// numbers that are not finite is an error.
func NewFactor(gram []float32, cols, tokens int) (*Factor, error) {
	if cols <= 0 || len(gram) != cols*cols || tokens <= 0 {
		return obs.New(gram, cols, tokens) // the error
	}
	gram = slices.Clone(gram)
	obs.Shrink(gram, cols, tokens)
	return obs.New(gram, cols, tokens)
}

// Build builds the level of a module's weights, rows x cols and row-major. f is nil if the level
// needs no calibration: see [Level.Needs]. The result can be the weights of a [model.Replacement].
func (l Level) Build(w []float32, rows, cols int, f *Factor) (packed.Matrix, error) {
	rotates := f != nil && f.Rotation > 0 && l.Calibrated()
	if rotates {
		w = slices.Clone(w)
		packed.Rotate(w, f.Rotation)
	}
	p, err := l.operator.Build(w, rows, cols, f)
	if err != nil {
		return nil, err
	}
	if rotates {
		p = packed.Rotated{Matrix: p, Block: f.Rotation}
	}
	if got, want := p.Bytes(), l.Bytes(rows, cols); got != want {
		return nil, fmt.Errorf("level %v of a %d x %d matrix takes %d bytes, was to take %d", l, rows, cols, got, want)
	}
	return p, nil
}

// ByRows reports whether some rows of a matrix at the level have the same bits when they are built
// without the others, 32 rows or a multiple at a time.
func (l Level) ByRows() bool {
	o, is := l.operator.(interface{ ByRows() bool })
	return is && o.ByRows()
}

// OrdersInputs reports whether Build needs the factor of the Hessian for the columns in the order
// of their inputs; see [obs.Factor.OrderByInput].
func (l Level) OrdersInputs() bool {
	o, is := l.operator.(interface{ OrdersInputs() bool })
	return is && o.OrdersInputs()
}

// Factorize computes the factorization of f that Build will use, if that has an order of its own. It
// takes all threads of f, whereas the first of several calls of Build would keep the others waiting.
func (l Level) Factorize(f *Factor) {
	if s, ok := l.operator.(quant.Spec); ok && s.SweepsGroups(f) {
		f.OrderByGroups()
	} else if l.OrdersInputs() {
		f.OrderByInput()
	}
}

// Pruned reports whether the level removes some weights and stores the others in 16 bits.
func (l Level) Pruned() bool {
	_, ok := l.operator.(prune.Spec)
	return ok
}

// Zeros returns how many of n weights a level of the sparsity space saves.
func (l Level) Zeros(n int) int { return l.operator.(interface{ Zeros(n int) int }).Zeros(n) }

// Pattern returns the pattern of a pruned level, such as 2 of every 4 consecutive weights. ok is
// false if the level has no pattern.
func (l Level) Pattern() (keep, of int, ok bool) {
	if p, is := l.operator.(interface {
		Pattern() (keep, of int, ok bool)
	}); is {
		return p.Pattern()
	}
	return 0, 0, false
}

// Integers returns the layout of a level of integers in groups or rows.
func (l Level) Integers() (layout packed.Layout, ok bool) {
	if p, is := l.operator.(interface{ Layout() (packed.Layout, bool) }); is {
		return p.Layout()
	}
	return packed.Layout{}, false
}

// GGML returns the ggml type of a level that is stored in ggml's blocks.
func (l Level) GGML() (t packed.GGMLType, ok bool) {
	if p, is := l.operator.(interface {
		GGML() (packed.GGMLType, bool)
	}); is {
		return p.GGML()
	}
	return 0, false
}

// Affine returns the layout of a level that is stored as MLX stores matrices.
func (l Level) Affine() (layout packed.AffineLayout, ok bool) {
	if a, is := l.operator.(quant.Affine); is {
		return a.Affine(), true
	}
	return packed.AffineLayout{}, false
}

// Type returns the name of the level's type in llama.cpp or MLX, such as q4_K or 4b-g64-bf16; "" if
// it has none.
func (l Level) Type() string {
	if t, ok := l.GGML(); ok {
		return t.String()
	}
	if layout, ok := l.Affine(); ok {
		return layout.String()
	}
	return ""
}

// FP8 reports whether the level stores numbers of 8-bit floating point.
func (l Level) FP8() bool { return l.method != nil && l.method.Name == "fp8" }

// FourBit returns "nf4" or "fp4" for a level that bitsandbytes stores so, else "".
func (l Level) FourBit() string {
	if b, is := l.operator.(quant.BitsAndBytes); is {
		return b.String()
	}
	return ""
}

// Loaded names the runtimes that load the stored form of the level; others get 16-bit weights.
// Empty: none.
func (l Level) Loaded() string {
	if _, ok := l.GGML(); ok {
		return "llama.cpp"
	}
	if _, ok := l.Affine(); ok && !l.Narrower() {
		return "MLX"
	}
	if layout, ok := l.Integers(); ok && !l.Narrower() && (layout.Bits == 4 || layout.Bits == 8) {
		if l.rounded && !(layout.Symmetric && (layout.Bits == 4 || layout.Group == 0)) {
			return "" // no kernel has inputs of 8 bits for them
		}
		return "vLLM, transformers"
	}
	if l.Stored() && l.Narrower() {
		return ""
	}
	return l.Method().Loaded
}

// Method returns the level's row of the table.
func (l Level) Method() Method {
	if l.method == nil {
		return *methodOf("dense")
	}
	return *l.method
}
