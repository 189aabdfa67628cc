package quant

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// Method is a way to choose the integers.
type Method string

// The methods, as written in level names. ggml types without a method are rounded with RTN.
const (
	RTN      Method = "rtn"
	GPTQ     Method = "gptq"
	ActOrder Method = "actorder" // GPTQ with the largest inputs first and static groups; integers only
	CD       Method = "cd"       // coordinate descent
	Imatrix  Method = "imatrix"
	INT8     Method = "int8" // the whole level name, like FP8: -127 … 127 times max|w|/127 of the row
	FP8      Method = "fp8"  // FP8 E4M3 numbers times max|w|/448 of the row, a bfloat16 number
)

// Spec is a quantized level: groups of integers, or blocks of a ggml type.
type Spec struct {
	method Method
	layout packed.Layout   // layout of groups
	ggml   packed.GGMLType // 0: groups
}

// New returns a level of integers of 2 to 8 bits. Each group of columns (0: each row) has a scale
// and, unless symmetric, a zero point.
func New(m Method, bits, group int, symmetric bool) (Spec, error) {
	if m != RTN && m != GPTQ && m != ActOrder && m != CD {
		return Spec{}, fmt.Errorf("quant: unknown method %q; want rtn, gptq, actorder or cd", m)
	}
	if bits < 2 || bits > 8 {
		return Spec{}, fmt.Errorf("quant: %d bits; want 2 to 8", bits)
	}
	if group < 0 || group > maxGroup {
		return Spec{}, fmt.Errorf("quant: groups of %d columns; want 1 to %d, or all", group, maxGroup)
	}
	return Spec{method: m, layout: packed.Layout{Bits: bits, Group: group, Symmetric: symmetric}}, nil
}

// NewGGML returns a level of a ggml type.
func NewGGML(m Method, t packed.GGMLType) (Spec, error) {
	if m != RTN && m != GPTQ && m != CD && m != Imatrix {
		return Spec{}, fmt.Errorf("quant: unknown method %q of a ggml type; want rtn, imatrix, gptq or cd", m)
	}
	if !t.Quantized() {
		return Spec{}, fmt.Errorf("quant: unknown %v", t)
	}
	return Spec{method: m, ggml: t}, nil
}

// maxGroup bounds the group size in level names; no model has rows that long.
const maxGroup = 1 << 20

// Parse parses a level name: a method, the bits and the group size, such as rtn-4b-g64,
// gptq-3b-g64-sym or rtn-8b-gall, whose group is the whole row; int8 or fp8; or the name of a ggml
// type, alone or after a calibrated method, such as q4_K, imatrix-q4_K or gptq-iq4_nl.
func Parse(level string) (Spec, error) {
	if s, ok := parseGGML(level); ok {
		return s, nil
	}
	if m := Method(level); m == INT8 || m == FP8 {
		return Spec{method: m, layout: layoutInt8}, nil
	}
	bad := func(what string) (Spec, error) {
		return Spec{}, fmt.Errorf("quant: level %q: %s; want one like gptq-3b-g64, rtn-4b-gall-sym or imatrix-q4_K", level, what)
	}
	parts := strings.Split(level, "-")
	symmetric := len(parts) == 4 && parts[3] == "sym"
	if len(parts) != 3 && !symmetric {
		return bad("not a method, bits and a group size")
	}
	digits, ok := strings.CutSuffix(parts[1], "b")
	bits, err := decimal(digits)
	if !ok || err != nil {
		return bad(fmt.Sprintf("%q is not a number of bits", parts[1]))
	}
	digits, ok = strings.CutPrefix(parts[2], "g")
	group := 0
	if digits != "all" {
		group, err = decimal(digits)
	}
	if !ok || err != nil || group == 0 && digits != "all" {
		return bad(fmt.Sprintf("%q is not a group size", parts[2]))
	}
	s, err := New(Method(parts[0]), bits, group, symmetric)
	if err != nil {
		return Spec{}, fmt.Errorf("%w (level %q)", err, level)
	}
	return s, nil
}

// parseGGML parses the name of a ggml type, alone or after a method.
func parseGGML(level string) (Spec, bool) {
	s := Spec{method: RTN}
	name := level
	if m, rest, ok := strings.Cut(level, "-"); ok && (m == string(GPTQ) || m == string(CD) || m == string(Imatrix)) {
		s.method, name = Method(m), rest
	}
	var ok bool
	s.ggml, ok = packed.ParseGGMLType(name)
	return s, ok
}

// decimal parses a number as written in level names: without sign and leading zeros.
func decimal(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err == nil && strconv.Itoa(n) != s {
		err = strconv.ErrSyntax
	}
	return n, err
}

// String returns the level name.
func (s Spec) String() string {
	switch {
	case s.method == INT8 || s.method == FP8:
		return string(s.method)
	case s.ggml == 0:
		return fmt.Sprintf("%s-%v", s.method, s.layout)
	case s.method == RTN:
		return s.ggml.String()
	}
	return fmt.Sprintf("%s-%v", s.method, s.ggml)
}

// Method returns the method that chooses the integers.
func (s Spec) Method() Method { return s.method }

// Layout returns bits, group and symmetry. fp8 has the same layout as int8, with other scales and
// codes. ok is false for ggml types.
func (s Spec) Layout() (l packed.Layout, ok bool) { return s.layout, s.ggml == 0 }

// GGML returns the type of the blocks. ok is false for groups of integers.
func (s Spec) GGML() (t packed.GGMLType, ok bool) { return s.ggml, s.ggml != 0 }

// Fits returns an error if a rows x cols matrix cannot have this level.
func (s Spec) Fits(rows, cols int) error {
	if s.ggml != 0 && cols%s.ggml.Block() != 0 {
		return fmt.Errorf("quant: %v needs rows of a multiple of %d weights, not %d", s, s.ggml.Block(), cols)
	}
	return nil
}

// Bytes returns the size of a rows x cols matrix at this level. If the shape does not fit, only
// whole blocks are counted.
func (s Spec) Bytes(rows, cols int) int64 {
	if s.ggml != 0 {
		return s.ggml.Bytes(rows, cols)
	}
	return s.layout.Bytes(rows, cols)
}

// ByRows reports that Build rounds every row by itself: some rows of a matrix, 32 or a multiple at
// a time, give the same bits as all of them together.
func (s Spec) ByRows() bool { return true }

// OrdersInputs reports whether Build needs the factor for the columns in the order of their inputs;
// see [obs.Factor.OrderByInput].
func (s Spec) OrdersInputs() bool {
	return (s.method == CD || s.method == ActOrder) && (s.ggml == 0 || s.ggml.Codebook() == nil)
}

// SweepsGroups reports whether Build, given f, needs only what [obs.Factor.OrderByGroups] computes.
// OrdersInputs does not apply then.
func (s Spec) SweepsGroups(f *obs.Factor) bool {
	return s.method == CD && s.ggml != 0 && f.Edition() >= obs.ThirdEdition
}

// calibrated reports whether Build needs the factor of the module's Hessian.
func (s Spec) calibrated() bool {
	return s.method == GPTQ || s.method == ActOrder || s.method == CD || s.method == Imatrix
}

// Build quantizes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian; nil for methods that use only the weights. It returns an error if the shape
// does not fit, a weight is not finite, a scale does not fit in binary16, or f is missing or has
// another width.
func (s Spec) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if rows <= 0 || cols <= 0 || len(w) != rows*cols {
		panic(fmt.Sprintf("quant: %d weights for a %d x %d matrix", len(w), rows, cols))
	}
	if err := s.Fits(rows, cols); err != nil {
		return nil, err
	}
	if err := obs.Finite(w, cols); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", s, err)
	}
	if s.calibrated() && f == nil {
		return nil, fmt.Errorf("quant: %v needs calibration", s)
	}
	if s.calibrated() && f.Cols() != cols {
		return nil, fmt.Errorf("quant: %v: the Hessian has %d columns, the weights have %d", s, f.Cols(), cols)
	}
	p, err := s.build(w, rows, cols, f)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", s, err)
	}
	return p, nil
}

// build is Build for arguments that it has checked.
func (s Spec) build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	switch {
	case s.SweepsGroups(f) && s.ggml.Codebook() != nil:
		return sweepCodebook(s.ggml, w, rows, cols, f)
	case s.SweepsGroups(f):
		return sweepGroups(s.ggml, w, rows, cols, f)
	case s.method == ActOrder, s.method == CD:
		passes := cdPasses(f)
		if s.method == ActOrder { // how the descent begins
			passes = 0
		}
		return s.descend(w, rows, cols, f, passes)
	case s.method == GPTQ && f.LateScales && s.ggml != 0 && s.ggml.Codebook() == nil:
		return sweepLate(s.ggml, w, rows, cols, f)
	case s.ggml != 0:
		return s.blocks(w, rows, cols, f)
	case s.method == FP8:
		return buildFP8(w, rows, cols)
	}
	q := newQuantizer(s.layout, w, rows, cols)
	if s.method == INT8 {
		q.newGrid = int8Grid
	}
	if s.method != GPTQ {
		q.rtn()
	} else {
		q.gptq(f, q)
	}
	return q.pack()
}

// blocks builds the levels of ggml types.
func (s Spec) blocks(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	var data []byte
	var err error
	switch s.method {
	case GPTQ:
		data, err = roundBlocks(s.ggml, w, rows, cols, conditional(f.InverseDiag()), f, f.Brief)
	case Imatrix:
		data, err = roundBlocks(s.ggml, w, rows, cols, meanSquares(f), nil, f.Brief)
	default:
		data, err = roundBlocks(s.ggml, w, rows, cols, equal(cols), nil, false)
	}
	if err != nil {
		return nil, err
	}
	return packed.NewGGML(s.ggml, rows, cols, data)
}

// roundBlocks rounds a matrix to blocks of a ggml type, with the given importances of columns and,
// if f is not nil, with error feedback.
func roundBlocks(t packed.GGMLType, w []float32, rows, cols int, importance []float64, f *obs.Factor, brief bool) ([]byte, error) {
	if t.Codebook() != nil {
		q := newVectors(t, rows, cols, importance, brief)
		if f != nil {
			q.gptq(f, w)
			q.pack()
		} else {
			q.rtn(w)
		}
		return q.data, q.err
	}
	data := make([]byte, t.Bytes(rows, cols))
	form := *forms[t]
	form.brief = brief
	q := &blockQuantizer{form: &form, rows: rows, cols: cols, size: t.Block(), importance: importance, data: data}
	if f != nil {
		q.gptq(f, w)
	} else {
		q.rtn(w)
	}
	return data, q.err
}

// descend quantizes a matrix by coordinate descent in the given number of passes.
func (s Spec) descend(w []float32, rows, cols int, f *obs.Factor, passes int) (packed.Matrix, error) {
	switch {
	case s.ggml == 0:
		return newGroupDescent(s.layout, rows, cols).build(w, rows, cols, f, passes)
	case s.ggml.Codebook() == nil:
		return newBlockDescent(s.ggml, rows, cols, f).build(w, rows, cols, f, passes)
	}
	return descendVectors(s.ggml, w, rows, cols, f, passes)
}
