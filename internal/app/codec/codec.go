// Package codec encrypts what Temporal stores of jobs, with a key that the server never sees:
// inputs and results, heartbeats, memos, summaries and the text of errors.
//
//	keys, err := codec.FromEnvironment(os.Getenv)
//	keys.Configure(&options, nil) // of a client, and so of its workers
//
// Names stay readable: ids, types and queues of workflows and activities, types of errors, and
// search attributes, which the server must compare.
//
// An encrypted payload has the metadata of Temporal's samples (encoding binary/encrypted and
// encryption-key-id), and as data a nonce of 12 bytes and the AES-256-GCM ciphertext of the payload
// as a protobuf message. So codec servers that follow those samples can read it, given the key.
package codec

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/proto"
)

// Metadata of encrypted payloads.
const (
	encoding = "binary/encrypted"
	keyID    = "encryption-key-id"
)

// ErrNoKey means that a payload is encrypted with a key that is not among the [Keys].
var ErrNoKey = errors.New("no key")

// Keys encrypt payloads with the first key and decrypt them with the one that they name. Payloads
// that are not encrypted pass through Decode. The zero value has no key: it encrypts nothing.
type Keys struct {
	first string // id of the key that encrypts; empty: none does
	plain bool   // no key is one of the keys, see [Parse]
	all   map[string]cipher.AEAD
}

var _ converter.PayloadCodec = &Keys{}

// New returns keys of 32 bytes each. A nil one stands for no key: as the first, nothing is
// encrypted.
func New(keys ...[]byte) (*Keys, error) {
	k := &Keys{all: map[string]cipher.AEAD{}}
	for i, key := range keys {
		if key == nil {
			k.plain = true
			continue
		}
		if len(key) != keyBytes {
			return nil, fmt.Errorf("codec: key %d has %d bytes, want %d", i+1, len(key), keyBytes)
		}
		block, err := aes.NewCipher(key)
		if err != nil {
			return nil, fmt.Errorf("codec: %w", err)
		}
		// Random nonces allow 2³² payloads a key (NIST SP 800-38D, 8.3); a run has some thousands.
		aead, err := cipher.NewGCMWithRandomNonce(block)
		if err != nil {
			return nil, fmt.Errorf("codec: %w", err)
		}
		id := identify(key)
		if i == 0 {
			k.first = id
		}
		k.all[id] = aead
	}
	return k, nil
}

// keyBytes is the size of a key of AES-256.
const keyBytes = 32

// identify returns the id of a key, which everybody who can read the history sees.
func identify(key []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("paretopress key id"))
	return hex.EncodeToString(mac.Sum(nil)[:8])
}

// Encrypt reports whether there is a key, so that payloads are encrypted.
func (k *Keys) Encrypt() bool { return k.first != "" }

// Writes returns the id of the key that encrypts, or an empty string.
func (k *Keys) Writes() string { return k.first }

// Reads returns the ids of all keys, sorted.
func (k *Keys) Reads() []string { return slices.Sorted(maps.Keys(k.all)) }

// Encode implements [converter.PayloadCodec].
func (k *Keys) Encode(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
	return k.encode(k.first, payloads)
}

// encode encrypts payloads with the key that has an id, or not at all without one.
func (k *Keys) encode(id string, payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
	if id == "" {
		return payloads, nil
	}
	out := make([]*commonpb.Payload, len(payloads))
	for i, p := range payloads {
		plain, err := proto.Marshal(p)
		if err != nil {
			return nil, fmt.Errorf("codec: %w", err)
		}
		out[i] = &commonpb.Payload{
			Metadata: map[string][]byte{converter.MetadataEncoding: []byte(encoding), keyID: []byte(id)},
			Data:     k.all[id].Seal(nil, nil, plain, nil),
		}
	}
	return out, nil
}

// Decode implements [converter.PayloadCodec]. The error wraps [ErrNoKey] if a payload is encrypted
// with a key that is not here.
func (k *Keys) Decode(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
	out := make([]*commonpb.Payload, len(payloads))
	for i, p := range payloads {
		var err error
		if out[i], err = k.decode(p); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (k *Keys) decode(p *commonpb.Payload) (*commonpb.Payload, error) {
	if !encrypted(p) {
		return p, nil
	}
	if err := k.check(p); err != nil {
		return nil, err
	}
	id := string(p.GetMetadata()[keyID])
	plain, err := k.all[id].Open(nil, nil, p.GetData(), nil)
	if err != nil {
		return nil, fmt.Errorf("codec: a payload that names key %s is damaged, or encrypted by another program: %w", id, err)
	}
	out := &commonpb.Payload{}
	if err := proto.Unmarshal(plain, out); err != nil {
		return nil, fmt.Errorf("codec: %w", err)
	}
	return out, nil
}

func encrypted(p *commonpb.Payload) bool {
	return string(p.GetMetadata()[converter.MetadataEncoding]) == encoding
}

// check returns an error if a payload is encrypted with a key that is not here.
func (k *Keys) check(p *commonpb.Payload) error {
	id := string(p.GetMetadata()[keyID])
	if !encrypted(p) || k.all[id] != nil {
		return nil
	}
	return &missingKey{id, len(k.all) > 0}
}

// missingKey is the error for a payload whose key is not here.
type missingKey struct {
	id     string
	others bool // there are other keys
}

func (e *missingKey) Error() string {
	if e.others {
		return fmt.Sprintf("it is encrypted with a key that is not in %s or %s (the key's id is %q)", Variable, FileVariable, e.id)
	}
	return fmt.Sprintf("it is encrypted, and neither %s nor %s is set (the key's id is %q)", Variable, FileVariable, e.id)
}

func (e *missingKey) Unwrap() error { return ErrNoKey }

// lenient leaves payloads that cannot be decrypted as they are, for those who also want the others.
type lenient struct{ *Keys }

func (l lenient) Decode(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
	out := make([]*commonpb.Payload, len(payloads))
	for i, p := range payloads {
		var err error
		if out[i], err = l.decode(p); err != nil {
			out[i] = p
		}
	}
	return out, nil
}
