package search

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Candidate is one level for each unit of a space: the index of the level in Unit.Levels, in the
// order of Space.Units. In JSON it is a string with one character per unit: see [Candidate.String].
type Candidate []int

// digits are the characters for levels 0 to 61. A candidate with a higher level is written in
// decimal.
const digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// String returns a compact form of c: one character of 0-9a-zA-Z per unit or, if a level is above
// 61, a full stop and a decimal number per unit.
func (c Candidate) String() string {
	var b strings.Builder
	for _, l := range c {
		if l < 0 || l >= len(digits) {
			b.Reset()
			for _, l := range c {
				b.WriteByte('.')
				b.WriteString(strconv.Itoa(l))
			}
			return b.String()
		}
		b.WriteByte(digits[l])
	}
	return b.String()
}

// MarshalText implements [encoding.TextMarshaler] with [Candidate.String].
func (c Candidate) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads the form that [Candidate.String] returns. It does not check that the levels
// exist: see [Space.Check].
func (c *Candidate) UnmarshalText(text []byte) error {
	s := string(text)
	if !strings.HasPrefix(s, ".") {
		if len(s) > maxUnits {
			return fmt.Errorf("search: a candidate of %d units, more than %d", len(s), maxUnits)
		}
		out := make(Candidate, len(s))
		for i := range len(s) {
			out[i] = strings.IndexByte(digits, s[i])
			if out[i] < 0 {
				return fmt.Errorf("search: candidate has %q for unit %d, want one of 0-9a-zA-Z", s[i], i)
			}
		}
		*c = out
		return nil
	}
	if n := strings.Count(s, "."); n > maxUnits {
		return fmt.Errorf("search: a candidate of %d units, more than %d", n, maxUnits)
	}
	parts := strings.Split(s[1:], ".")
	out := make(Candidate, len(parts))
	for i, p := range parts {
		l, err := strconv.ParseUint(p, 10, 31)
		if err != nil {
			return fmt.Errorf("search: candidate has %.20q for unit %d, want a level", p, i)
		}
		out[i] = int(l)
	}
	*c = out
	return nil
}

// Clone returns a copy.
func (c Candidate) Clone() Candidate { return slices.Clone(c) }

// Equal reports whether c and d have the same levels.
func (c Candidate) Equal(d Candidate) bool { return slices.Equal(c, d) }

// Distance returns the number of units in which c and d differ.
func (c Candidate) Distance(d Candidate) int {
	n := 0
	d = d[:len(c)] // which spares the predictor a check of bounds for each unit
	for u := range c {
		if c[u] != d[u] {
			n++
		}
	}
	return n
}

// Check returns an error unless c has a valid level for every unit of s.
func (s *Space) Check(c Candidate) error {
	if len(c) != len(s.Units) {
		return fmt.Errorf("search: a candidate of %d units in a space of %d", len(c), len(s.Units))
	}
	for i, l := range c {
		if l < 0 || l >= len(s.Units[i].Levels) {
			return fmt.Errorf("search: a candidate takes level %d of unit %s, which has %d", l, s.Units[i].Name, len(s.Units[i].Levels))
		}
	}
	return nil
}

// checkAll returns the error of [Space.Check] for the first candidate that has one.
func (s *Space) checkAll(list []Candidate) error {
	for _, c := range list {
		if err := s.Check(c); err != nil {
			return err
		}
	}
	return nil
}

// Bytes returns the stored size of the whole model with the levels of c: its units and FixedBytes.
func (s *Space) Bytes(c Candidate) int64 {
	return s.FixedBytes + s.total(byBytes, c)
}

// LeastBytes returns [Space.Bytes] of the smallest candidate.
func (s *Space) LeastBytes() int64 { return min(s.Bytes(s.smallest(true)), s.Bytes(s.smallest(false))) }

// Cost returns the sum of the costs of c's levels; see [Choice].
func (s *Space) Cost(c Candidate) int64 {
	return -s.total(byCost, c)
}

// Removed says what c removes in a space of kind [Sparsity] or [Drop], such as "3 of 12 sub-blocks"
// or "49.8 % of the weights". It is empty for other kinds.
func (s *Space) Removed(c Candidate) string {
	switch s.kind().removes {
	case removesUnits:
		return fmt.Sprintf("%d of %d sub-blocks", s.Cost(c), s.countParts())
	case removesWeights:
		return fmt.Sprintf("%.4g %% of the weights", 100*float64(s.Cost(c))/float64(s.Params()))
	}
	return ""
}

// BitsPerWeight returns the stored bits per weight of c's units, including scales and masks. The
// rest of the model does not count.
func (s *Space) BitsPerWeight(c Candidate) float64 {
	return 8 * float64(s.Bytes(c)-s.FixedBytes) / float64(s.Params())
}

// Config returns c as pairs of unit and level in the order of the space, including dense units. A
// unit of several modules has one pair for each module. A sub-block and the units inside it are
// included only where their levels count.
func (s *Space) Config(c Candidate) [][2]string {
	lines := make([][2]string, 0, len(c))
	for i, l := range c {
		if s.encloses(i) && l == 0 {
			continue
		}
		for _, part := range s.Parts(c, i) {
			lines = append(lines, [2]string{part, s.Units[i].Levels[l].Name})
		}
	}
	return lines
}

// WriteConfig writes c as a config file: a line `unit: level` for each pair of [Space.Config].
func (s *Space) WriteConfig(w io.Writer, c Candidate) error {
	var b strings.Builder
	for _, l := range s.Config(c) {
		fmt.Fprintf(&b, "%s: %s\n", l[0], l[1])
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Phenotype returns a digest that identifies the compressed model: the SHA-256, in hexadecimal, of
// the units that are not dense, sorted by name, with their levels. Candidates with the same
// phenotype are the same model, even in different spaces.
func (s *Space) Phenotype(c Candidate) string {
	lines := make([]string, 0, len(c))
	for _, l := range s.Config(c) {
		if l[1] != LevelDense {
			lines = append(lines, l[0]+": "+l[1]+"\n")
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return hex.EncodeToString(sum[:])
}
