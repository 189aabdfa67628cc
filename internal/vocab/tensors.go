package vocab

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/internal/machine"
)

// tensor is a stored tensor of any type. Its outermost dimension comes first.
type tensor struct {
	name  string
	shape []int
	data  []byte

	layout layout
	tokens int // of the model; it is set unless the layout is inRows
}

var (
	// tokenTensor matches embeddings and output layers with their biases and scales, including those
	// of single layers and of MTP heads.
	tokenTensor = regexp.MustCompile(`(^output|(^|\.)(token_embd|per_layer_token_embd|value_embd|shared_head.head|` +
		`embed_tokens|embed_tokens_per_layer|wte|lm_head))\.\w+$`)
	// inputTensor matches the parts of a quantized module that belong to its inputs.
	inputTensor = regexp.MustCompile(`g_idx$|\.pre_quant_scale$`)
	// innerTensor matches tensors that have a dimension of the vocabulary's size only by chance.
	innerTensor = regexp.MustCompile(`att|ffn|mlp|moe|expert|router|ssm|conv|norm|ln_|proj|gate|fc|pos|wpe|rope|` +
		`vis|audio|^(v|a|mm)\.`)
	// hashing matches the settings and tensors of models that compute with the values of token ids.
	hashing = regexp.MustCompile(`ngram|hash_layer|tid2eid`)
)

func errHashing(name string) error {
	return fmt.Errorf("it hashes token ids (%s), so its tokens cannot be renumbered", name)
}

// byToken reports whether the tensor has values for each token. A single scale has not.
func (t tensor) byToken() bool {
	return tokenTensor.MatchString(t.name) && !inputTensor.MatchString(t.name) &&
		slices.ContainsFunc(t.shape, func(n int) bool { return n > 1 })
}

// check returns an error if the tensor may depend on token ids in a way that copying rows breaks.
func (t tensor) check(tokens int) error {
	switch {
	case hashing.MatchString(t.name):
		return errHashing(t.name)
	case t.layout != inRows, inputTensor.MatchString(t.name): // The model could not have been opened with other shapes.
	case t.byToken() && (t.shape[0] != tokens || len(t.data)%tokens != 0):
		return fmt.Errorf("tensor %s is not stored with one row for each of the %d tokens", t.name, tokens)
	case t.name == "d2t", !t.byToken() && slices.Contains(t.shape, tokens) && !innerTensor.MatchString(t.name):
		return fmt.Errorf("tensor %s seems to depend on token ids in an unknown way", t.name)
	}
	return nil
}

// prunedShape returns the shape of the tensor in the pruned model.
func (t tensor) prunedShape(kept Kept) []int {
	if !t.byToken() {
		return t.shape
	}
	if t.layout != inRows {
		return t.packedShape(kept)
	}
	return append([]int{len(kept)}, t.shape[1:]...)
}

// write writes the data of the tensor in the pruned model, padded to a multiple of align bytes.
func (t tensor) write(w io.Writer, kept Kept, align int) error {
	if t.layout != inRows {
		t.data = t.repack(kept)
	}
	rows, size := Kept{0}, len(t.data)
	if t.byToken() && t.layout == inRows {
		rows, size = kept, size/t.shape[0]
	}
	for _, row := range rows {
		if _, err := w.Write(t.data[row*size:][:size]); err != nil {
			return err
		}
	}
	_, err := w.Write(make([]byte, (align-len(rows)*size%align)%align))
	return err
}

// mappings holds the functions that unmap files.
type mappings []func() error

// add maps a file into memory.
func (m *mappings) add(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data, free, err := machine.Map(f, int(info.Size()))
	if err == nil {
		*m = append(*m, free)
	}
	return data, err
}

func (m *mappings) release() (err error) {
	for _, free := range *m {
		err = errors.Join(err, free())
	}
	return err
}
