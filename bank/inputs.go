package bank

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/workpool"
)

// Inputs are the statistics of the input that some modules share, from which levels are built: the
// Gram matrix Σ x·xᵀ.
type Inputs struct {
	Modules []string  `json:"modules"`
	Cols    int       `json:"cols"`
	Tokens  int       `json:"tokens"` // inputs that it is the sum over
	Sum     []float32 `json:"-"`      // [Cols][Cols], symmetric
	// Bits is the size of a stored number: [CorrelationBits], or 0 for float32, as the first releases
	// have it.
	Bits int `json:"bits,omitempty"`
	// Peak is how large the inputs became, see [Bank.PutPeaks]; 0 in banks of the first releases.
	Peak float32 `json:"peak,omitempty"`
	// Of a stack of experts: how many inputs each has read, and the sums of their squares,
	// [experts][Cols]. Both are nil in banks of the first releases.
	Experts  []int       `json:"experts,omitempty"`
	ByExpert [][]float32 `json:"-"`
	NoSum    bool        `json:"no_sum,omitempty"` // there are only these
	// With HasOwn, each expert also has a matrix like Sum.
	HasOwn bool        `json:"own,omitempty"`
	Own    [][]float32 `json:"-"`
	// If Rank is not 0, Diagonal [Cols] and Loadings [Rank][Cols] stand in for Sum. The correlation of
	// inputs i and j is about Σ Loadings[r][i]·Loadings[r][j] over r.
	Rank               int       `json:"rank,omitempty"`
	Diagonal, Loadings []float32 `json:"-"`
}

// Bytes returns the size of the stored sums.
func (in Inputs) Bytes() int64 {
	n := int64(in.Cols)
	if in.Rank != 0 {
		return 4*n + 2*n*int64(in.Rank)
	}
	triangle := 4 * (n * (n + 1) / 2)
	if in.Bits == CorrelationBits {
		triangle = 4*n + n*(n-1)
	}
	all := 4 * n * int64(len(in.Experts))
	if in.HasOwn {
		all += triangle * int64(len(in.Experts))
	}
	if !in.NoSum {
		all += triangle
	}
	return all
}

// appendSum appends the upper triangle of a Gram matrix.
func (in Inputs) appendSum(threads int, data []byte, sum []float32) []byte {
	if in.Sum = sum; in.Bits == CorrelationBits {
		return in.appendCorrelations(threads, data)
	}
	for i := range in.Cols {
		data = packed.F32.AppendFloats(data, sum[i*in.Cols+i:(i+1)*in.Cols])
	}
	return data
}

// readSum reads a Gram matrix from the start of data, which is long enough, and returns the rest.
func (in Inputs) readSum(threads int, data []byte) (sum []float32, rest []byte) {
	n := in.Cols
	if in.Sum = machine.Floats(n * n); in.Bits == CorrelationBits {
		return in.Sum, in.readCorrelations(threads, data)
	}
	for i := range n {
		for j := i; j < n; j++ {
			x := math.Float32frombits(binary.LittleEndian.Uint32(data))
			data = data[4:]
			in.Sum[i*n+j], in.Sum[j*n+i] = x, x
		}
	}
	return in.Sum, data
}

// inputsDir holds a file for each block of the model. It begins with a line of JSON, which
// [storedInputs] describes; the upper triangles follow, row by row, as little-endian float32 or as
// [correlations], each after the sums of its experts: the squares as float32, and a triangle. An input
// of low rank has its diagonal as float32, and then its loadings as multiples of 1/32767 in 16 bits.
const inputsDir = "inputs"

type storedInputs struct {
	Version int      `json:"version"`
	Bank    string   `json:"bank"`   // id of the bank's header
	Digest  string   `json:"sha256"` // of the numbers
	Inputs  []Inputs `json:"inputs"`
}

// PutInputs stores the statistics of the inputs of a block, so that levels that are asked for later
// need no other calibration. It replaces those that are there.
func (b *Bank) PutInputs(block int, all []Inputs) error { return b.EncodeInputs(1, block, all)() }

// EncodeInputs does the first half of [Bank.PutInputs] on the given number of threads, and returns a
// function that stores the result. The caller may change the sums while that function runs.
func (b *Bank) EncodeInputs(threads, block int, all []Inputs) (store func() error) {
	var size int64
	for _, in := range all {
		size += in.Bytes()
	}
	data := make([]byte, 0, size)
	for _, in := range all {
		for e := range in.Experts {
			data = packed.F32.AppendFloats(data, in.ByExpert[e])
			if in.HasOwn {
				data = in.appendSum(threads, data, in.Own[e])
			}
		}
		if in.Rank != 0 {
			data = in.appendLowRank(data)
		} else if !in.NoSum {
			data = in.appendSum(threads, data, in.Sum)
		}
	}
	return func() error { return b.storeInputs(block, all, data) }
}

func (b *Bank) storeInputs(block int, all []Inputs, data []byte) error {
	sum := sha256.Sum256(data)
	head, err := json.Marshal(storedInputs{version, b.header.ID(), hex.EncodeToString(sum[:]), all})
	if err != nil {
		return err
	}
	err = durable.WriteFrom(b.inputsPath(block), func(w io.Writer) error {
		if _, err := w.Write(append(head, '\n')); err != nil {
			return err
		}
		_, err := w.Write(data)
		return err
	})
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	return b.remote.give(inputsObject(block), func() ([]byte, error) { return durable.ReadFile(b.inputsPath(block)) })
}

func (b *Bank) inputsPath(block int) string {
	return filepath.Join(b.dir, inputsDir, fmt.Sprintf("%06d", block))
}

// HasInputs reports whether there are statistics of the inputs of a block, which [Bank.Inputs]
// checks.
func (b *Bank) HasInputs(block int) bool {
	_, err := os.Stat(b.inputsPath(block))
	return err == nil || b.remote.offers(inputsObject(block))
}

// Inputs returns the statistics of the inputs of a block. Errors wrap [ErrNotFound] if there are
// none and [ErrCorrupt] if they are damaged.
func (b *Bank) Inputs(block int) ([]Inputs, error) {
	stored, err := b.ReadInputs(block)
	if err != nil {
		return nil, err
	}
	return stored.Decode(1), nil
}

// EncodedInputs are the checked statistics of a block, as its file stores them.
type EncodedInputs struct {
	inputs []Inputs // without their sums
	data   []byte
}

// ReadInputs is like [Bank.Inputs], but leaves the decoding to the caller.
func (b *Bank) ReadInputs(block int) (*EncodedInputs, error) {
	in, err := b.localInputs(block)
	if (errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt)) && b.remote.offers(inputsObject(block)) {
		if err := b.fetchInputs(block); err != nil {
			return nil, err
		}
		return b.localInputs(block)
	}
	return in, err
}

func (b *Bank) localInputs(block int) (*EncodedInputs, error) {
	path := b.inputsPath(block)
	data, err := durable.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, path)
	}
	if err != nil {
		return nil, fmt.Errorf("bank: %w", err)
	}
	return b.parseInputs(path, data)
}

// parseInputs reads the content of a file of inputs and checks it. path is for errors.
func (b *Bank) parseInputs(path string, data []byte) (*EncodedInputs, error) {
	var s storedInputs
	head, err := bufio.NewReader(bytes.NewReader(data)).ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(head, &s)
	}
	if err != nil {
		return nil, corrupt(path, "%v", err)
	}
	data = data[len(head):]
	if sum := sha256.Sum256(data); s.Version != version || s.Bank != b.header.ID() || s.Digest != hex.EncodeToString(sum[:]) {
		return nil, corrupt(path, "its content does not match its digest")
	}
	left := int64(len(data))
	for _, in := range s.Inputs {
		if left -= in.Bytes(); in.Cols < 1 || in.Cols > maxInputs || in.Rank < 0 || in.Rank > maxInputs || left < 0 {
			return nil, corrupt(path, "it has no room for the inputs of %d columns", in.Cols)
		}
	}
	return &EncodedInputs{s.Inputs, data}, nil
}

// Decode returns the statistics, using the given number of threads.
func (e *EncodedInputs) Decode(threads int) []Inputs {
	all, data := slices.Clone(e.inputs), e.data
	for k := range all {
		in := &all[k]
		data = in.readExperts(threads, data)
		if in.Rank != 0 {
			data = in.readLowRank(data)
		} else if !in.NoSum {
			in.Sum, data = in.readSum(threads, data)
		}
	}
	return all
}

// readExperts reads the sums of the experts from the start of data, and returns the rest. Their
// matrices are small, so each thread takes whole experts.
func (in *Inputs) readExperts(threads int, data []byte) []byte {
	count := len(in.Experts)
	if count == 0 {
		return data
	}
	if in.ByExpert = make([][]float32, count); in.HasOwn {
		in.Own = make([][]float32, count)
	}
	one := *in
	one.Experts, one.NoSum = in.Experts[:1], true
	size := int(one.Bytes())
	pool := workpool.NewPool(max(1, threads))
	defer pool.Close()
	pool.Run(count, func(e int) {
		in.ByExpert[e] = make([]float32, in.Cols)
		packed.F32.Decode(in.ByExpert[e], data[e*size:])
		if in.HasOwn {
			in.Own[e], _ = in.readSum(1, data[e*size+4*in.Cols:])
		}
	})
	return data[count*size:]
}

// maxInputs bounds the number of columns of a matrix, so that its square does not overflow.
const maxInputs = 1 << 20
