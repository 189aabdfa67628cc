package tokenizer

import (
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/paretopress/paretopress/internal/fault"
)

// spmModel is the content of a tokenizer.model, SentencePiece's own format, a protocol buffer.
//
// https://github.com/google/sentencepiece/blob/master/src/sentencepiece_model.proto
type spmModel struct {
	pieces             []Token
	kind               uint64 // type of model: 1 unigram, 2 BPE, 3 words, 4 characters
	suffix             bool   // spaces are at the end of words
	bos, eos, unk, pad int
	charsMap           bool // characters are first mapped to others
	prefix             bool // a space is put before the text
	squeeze            bool // several spaces become one
	escape             bool // a space is written as ▁
}

// spmKindBPE is the only value of spmModel.kind that this package supports.
const spmKindBPE = 2

// parseSentencePiece reads a tokenizer.model.
func parseSentencePiece(data []byte) (*spmModel, error) {
	// Defaults of absent fields.
	m := &spmModel{kind: 1, unk: 0, bos: 1, eos: 2, pad: -1, prefix: true, squeeze: true, escape: true}
	err := protoFields(data, func(field int, v protoValue) error {
		switch field {
		case 1:
			return m.addPiece(v.bytes)
		case 2:
			return protoFields(v.bytes, m.trainer)
		case 3:
			return protoFields(v.bytes, m.normalizer)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	switch {
	case len(m.pieces) == 0:
		return nil, fault.Malformed("not a SentencePiece model: it has no pieces")
	case m.kind != spmKindBPE:
		return nil, fault.Unsupported("a SentencePiece model of kind %d (want 2, BPE)", m.kind)
	case m.suffix:
		return nil, fault.Unsupported("a SentencePiece model with treat_whitespace_as_suffix")
	case m.charsMap:
		return nil, fault.Unsupported("a SentencePiece model whose normalizer maps characters")
	case m.squeeze:
		return nil, fault.Unsupported("a SentencePiece model with remove_extra_whitespaces")
	case !m.escape:
		return nil, fault.Unsupported("a SentencePiece model without escape_whitespaces")
	}
	return m, nil
}

// addPiece reads a piece of the vocabulary.
func (m *spmModel) addPiece(data []byte) error {
	t := Token{Type: TokenNormal}
	err := protoFields(data, func(field int, v protoValue) error {
		switch field {
		case 1:
			t.Text = string(v.bytes)
		case 2:
			t.Score = math.Float32frombits(uint32(v.number))
		case 3:
			t.Type = TokenType(int32(v.number))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if t.Text == "" || !utf8.ValidString(t.Text) {
		return fault.Malformed("piece %d, %q, is not text", len(m.pieces), t.Text)
	}
	m.pieces = append(m.pieces, t)
	return nil
}

// trainer reads a field of the training options.
func (m *spmModel) trainer(field int, v protoValue) error {
	switch field {
	case 3:
		m.kind = v.number
	case 24:
		m.suffix = v.number != 0
	case 40:
		m.unk = int(int32(v.number))
	case 41:
		m.bos = int(int32(v.number))
	case 42:
		m.eos = int(int32(v.number))
	case 43:
		m.pad = int(int32(v.number))
	}
	return nil
}

// normalizer reads a field of the normalizer options.
func (m *spmModel) normalizer(field int, v protoValue) error {
	switch field {
	case 2:
		m.charsMap = len(v.bytes) > 0
	case 3:
		m.prefix = v.number != 0
	case 4:
		m.squeeze = v.number != 0
	case 5:
		m.escape = v.number != 0
	}
	return nil
}

// protoValue is the value of a field: either a number or bytes.
type protoValue struct {
	number uint64
	bytes  []byte
}

// protoFields calls f for each field of a message of a protocol buffer, in order.
//
// https://protobuf.dev/programming-guides/encoding/
func protoFields(data []byte, f func(field int, v protoValue) error) error {
	for len(data) > 0 {
		field, wire, n := protowire.ConsumeTag(data)
		if n < 0 {
			return fault.Malformed("not a SentencePiece model: no tag of a field where one should be")
		}
		var v protoValue
		switch data = data[n:]; wire {
		case protowire.VarintType:
			v.number, n = protowire.ConsumeVarint(data)
		case protowire.Fixed64Type:
			v.number, n = protowire.ConsumeFixed64(data)
		case protowire.BytesType:
			v.bytes, n = protowire.ConsumeBytes(data)
		case protowire.Fixed32Type:
			var x uint32
			x, n = protowire.ConsumeFixed32(data)
			v.number = uint64(x)
		default:
			return fault.Malformed("not a SentencePiece model: a field of wire type %d", wire)
		}
		if n < 0 {
			return fault.Malformed("not a SentencePiece model: field %d does not end (truncated?)", field)
		}
		if err := f(int(field), v); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}
