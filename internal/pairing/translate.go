package pairing

// ToFile returns the file's ids for tokens of the original, with -1 for those that it lacks.
func (m *Match) ToFile(ids []int32) []int32 { return m.original.translate(ids) }

// ToOriginal returns the original's ids for tokens of the file, with -1 for those that it lacks.
func (m *Match) ToOriginal(ids []int32) []int32 { return m.file.translate(ids) }

func (s side) translate(ids []int32) []int32 {
	out := make([]int32, len(ids))
	for i, id := range ids {
		out[i] = none
		if id >= 0 && int(id) < len(s.other) {
			out[i] = s.other[id]
		}
	}
	return out
}

// PadsOriginal reports whether a row of the original is padding.
func (m *Match) PadsOriginal(id int32) bool { return m.original.pads(id) }

// PadsFile reports whether a row of the file is padding.
func (m *Match) PadsFile(id int32) bool { return m.file.pads(id) }

// Spell writes tokens of the original with only those that both models have, in the original's ids.
// It splits each token that the file lacks, and leaves out padding.
func (m *Match) Spell(ids []int32) []int32 {
	out := make([]int32, 0, len(ids))
	for _, id := range ids {
		if int(id) >= len(m.original.other) || m.original.other[id] != none { // An evaluator refuses the former.
			out = append(out, id)
		} else if !m.original.pads(id) {
			out = append(out, m.pieces(id)...)
		}
	}
	return out
}

// pieces returns the shared tokens into which a token of the original is split, in its ids.
func (m *Match) pieces(id int32) (pieces []int32) {
	original, err := m.original.Tokenizer()
	if err != nil {
		return nil // Without a tokenizer, the token has no text.
	}
	text := original.Decode([]int32{id})
	if len(text) == 0 {
		text = []byte(m.original.tokens[id].Text)
	}
	if file, err := m.file.Tokenizer(); err == nil {
		pieces = m.ToOriginal(file.EncodeWord(text))
		if Unpaired(pieces) == nil {
			return pieces
		}
	}
	pieces = nil
	for i := range text { // The file merges the text into a token of its own, so single bytes remain.
		for _, piece := range original.EncodeWord(text[i : i+1]) {
			if m.original.other[piece] != none {
				pieces = append(pieces, piece)
			}
		}
	}
	return pieces
}

// Encoder turns a function that encodes text for the original into one that gives the file the same
// tokens, in the file's ids.
func (m *Match) Encoder(original func(text []byte) []int32) func(text []byte) []int32 {
	return func(text []byte) []int32 { return m.ToFile(m.Spell(original(text))) }
}
