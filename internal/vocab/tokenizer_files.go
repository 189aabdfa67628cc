package vocab

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// removedTokens holds tokens as one file spells them.
type removedTokens map[string]bool

// inMerge reports whether a merge needs or makes a removed token.
func (r removedTokens) inMerge(left, right string) bool { return r[left] || r[right] || r[left+right] }

// inMergeLine is inMerge for two tokens with a space between them.
func (r removedTokens) inMergeLine(line string) bool {
	left, right, _ := strings.Cut(line, " ")
	return r.inMerge(left, right)
}

// inMergeJSON is inMerge for either form that tokenizer.json uses.
func (r removedTokens) inMergeJSON(merge json.RawMessage) bool {
	var pair [2]string
	if merge[0] == '[' && json.Unmarshal(merge, &pair) == nil {
		return r.inMerge(pair[0], pair[1])
	}
	return json.Unmarshal(merge, &pair[0]) == nil && r.inMergeLine(pair[0])
}

// actualIDs returns a function that gives the id that the model uses for an added token. A file may
// list another id, which transformers ignores.
func (c Cut) actualIDs() func(text string, listed int) int {
	var tokens []tokenizer.Token
	if v, err := c.Model.Vocabulary(); err == nil { // Otherwise there are only the listed ids.
		tokens = v.Tokens
	}
	ids := make(map[string]int, len(tokens))
	for id, token := range tokens {
		ids[spelling(token)] = id
	}
	return func(text string, listed int) int {
		text = spelling(tokenizer.Token{Text: text})
		id, known := ids[text]
		if !known || text == "" || listed >= 0 && listed < len(tokens) && spelling(tokens[listed]) == text {
			return listed
		}
		return id
	}
}

// tokenMap prunes a JSON object that maps tokens to their ids.
func (c Cut) tokenMap(data []byte) (json.RawMessage, removedTokens, error) {
	all, err := ordered.Parse(data)
	if err != nil {
		return nil, nil, err
	}
	var kept ordered.Object
	removed, actual := removedTokens{}, c.actualIDs()
	for _, m := range all {
		id, err := strconv.Atoi(string(m.Value))
		id = actual(m.Key, id)
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("token %q has no valid id", m.Key)
		case c.newID(id) < 0:
			removed[m.Key] = true
		default:
			kept = append(kept, ordered.Member{Key: m.Key, Value: []byte(strconv.Itoa(c.newID(id)))})
		}
	}
	data, err = kept.MarshalJSON()
	return data, removed, err
}

// tokenizerIDs matches the ids in the added tokens, padding and post-processor of tokenizer.json.
var tokenizerIDs = regexp.MustCompile(`^(id|ids|pad_id|sep|cls)$`)

func (c Cut) tokenizerJSON(data []byte) ([]byte, error) {
	file, err := ordered.Parse(data)
	if err != nil {
		return nil, err
	}
	var added []json.RawMessage
	if json.Unmarshal(file.Get("added_tokens"), &added) == nil { // Some models list their padding here.
		file.Set("added_tokens", c.keptEntries(added))
	}
	for i, m := range file {
		if m.Key != "model" {
			file[i].Value = renumberValue(m.Value, m.Key, tokenizerIDs, c.newID)
		} else if file[i].Value, err = c.bpeModel(m.Value); err != nil {
			return nil, err
		}
	}
	return file.MarshalJSON()
}

// keptEntries returns the entries of added_tokens that stay, with the ids that they have before the
// cut.
func (c Cut) keptEntries(added []json.RawMessage) []json.RawMessage {
	kept, actual := []json.RawMessage{}, c.actualIDs()
	for _, entry := range added {
		var token struct {
			ID      int
			Content string
		}
		_ = json.Unmarshal(entry, &token) // The tokenizer has been read from these entries.
		id := actual(token.Content, token.ID)
		if c.newID(id) < 0 {
			continue
		}
		if members, err := ordered.Parse(entry); err == nil && id != token.ID {
			members.Set("id", id)
			entry, _ = members.MarshalJSON() // Only the keys are encoded, which cannot fail.
		}
		kept = append(kept, entry)
	}
	return kept
}

// bpeModel prunes the tokens and the merges of a tokenizer.json.
func (c Cut) bpeModel(data []byte) ([]byte, error) {
	bpe, err := ordered.Parse(data)
	if err != nil {
		return nil, err
	}
	tokens, removed, err := c.tokenMap(bpe.Get("vocab"))
	if err != nil {
		return nil, err
	}
	var merges []json.RawMessage
	if err := json.Unmarshal(bpe.Get("merges"), &merges); err != nil {
		return nil, err
	}
	bpe.Set("vocab", tokens)
	bpe.Set("merges", slices.DeleteFunc(merges, removed.inMergeJSON))
	return bpe.MarshalJSON()
}

func (c Cut) tokenizerConfig(data []byte) ([]byte, error) {
	const key = "added_tokens_decoder"
	config, err := ordered.Parse(renumberMembers(data, idMember, c.newID))
	if err != nil {
		return nil, err
	}
	added, _ := ordered.Parse(config.Get(key)) // The member is optional.
	actual := c.actualIDs()
	for i, m := range added {
		var token struct{ Content string }
		_ = json.Unmarshal(m.Value, &token) // Without a text, the listed id counts.
		if id, err := strconv.Atoi(m.Key); err == nil {
			added[i].Key = strconv.Itoa(c.newID(actual(token.Content, id)))
		}
	}
	if added != nil {
		added.Remove("-1")
		config.Set(key, added)
	}
	return config.File()
}

func (c Cut) mergesFile(data []byte) ([]byte, error) {
	v, err := c.Model.Vocabulary()
	if err != nil {
		return nil, err
	}
	removed := removedTokens{}
	for id, token := range v.Tokens {
		removed[token.Text] = c.newID(id) < 0
	}
	var kept []byte
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "#version") || !removed.inMergeLine(strings.TrimRight(line, "\r\n")) {
			kept = append(kept, line...)
		}
	}
	return kept, nil
}

// Fields of SentencePiece's ModelProto and TrainerSpec.
//
// https://github.com/google/sentencepiece/blob/master/src/sentencepiece_model.proto
const (
	fieldPiece, fieldTrainer, fieldSelfTest    = 1, 2, 4
	fieldVocabSize, fieldUnknownID, fieldPadID = 4, 40, 43
)

// sentencePiece prunes a tokenizer.model. It returns nil for a file of another format, such as
// tiktoken's, which neither this program nor transformers reads if there is a tokenizer.json.
func (c Cut) sentencePiece(data []byte) []byte {
	pieces, kept := 0, 0
	return editProto(data, func(field protowire.Number, value []byte) []byte {
		switch field {
		case fieldPiece:
			pieces++
			if c.newID(pieces-1) < 0 {
				return nil
			}
			kept++
		case fieldTrainer:
			spec, _ := protowire.ConsumeBytes(value)
			return protowire.AppendBytes(nil, c.trainerSpec(spec, kept))
		case fieldSelfTest: // Its samples may be split differently now.
			return nil
		}
		return value
	})
}

func (c Cut) trainerSpec(data []byte, pieces int) []byte {
	return editProto(data, func(field protowire.Number, value []byte) []byte {
		switch {
		case field == fieldVocabSize:
			return protowire.AppendVarint(nil, uint64(pieces))
		case field >= fieldUnknownID && field <= fieldPadID:
			id, _ := protowire.ConsumeVarint(value)
			return protowire.AppendVarint(nil, uint64(c.newID(int(int32(id)))))
		}
		return value
	})
}

// editProto replaces the encoded values of a protocol buffer's fields, and removes those for which
// edit returns nil. It returns nil if the message is invalid.
func editProto(data []byte, edit func(field protowire.Number, value []byte) []byte) (out []byte) {
	for len(data) > 0 {
		field, wire, size := protowire.ConsumeField(data)
		if size < 0 {
			return nil
		}
		if value := edit(field, data[protowire.SizeTag(field):size]); value != nil {
			out = append(protowire.AppendTag(out, field, wire), value...)
		}
		data = data[size:]
	}
	return out
}
