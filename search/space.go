package search

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Names of the two levels that every package knows.
const (
	LevelDense = "dense" // the unit as the model has it
	LevelDrop  = "drop"  // the unit removed: it adds nothing to the residual
)

// Space defines the candidates of a search: the units of a model, the levels of each unit, and the
// groups within which units exchange levels. It is plain data without weights, and must not be
// changed once it is in use.
type Space struct {
	Kind       string `json:"kind"`        // Sparsity, Quant or Drop
	Units      []Unit `json:"units"`       // in forward order of the model
	FixedBytes int64  `json:"fixed_bytes"` // stored bytes of everything that is not a unit: embeddings, norms, head
	// Loose is for levels whose bytes are not multiples of a common size, such as the block formats
	// of a file. A mutation may then leave a candidate below its target, as long as no unit could
	// be raised.
	Loose bool `json:"loose,omitempty"`
	// Twins allows a level to have the bytes of the level before it. Such a twin is there for its
	// speed: the knapsack picks it like any other, and uniform candidates take the first level of
	// each size. It is for spaces in which no level has a Cost.
	Twins bool `json:"twins,omitempty"`
}

// Unit is a part of the model that is compressed on its own.
type Unit struct {
	Name   string   `json:"name"`   // Hugging Face module name: model.layers.0.mlp.down_proj
	Group  string   `json:"group"`  // units switch levels within their group: units of equal size, or one type of sub-block
	Params int64    `json:"params"` // weights in the unit, at least 1
	Levels []Choice `json:"levels"` // from the largest to the smallest
	// Modules are the modules that share the unit's level, if the unit is not a single module but
	// several that a runtime fuses into one matrix, or the sub-blocks of whole layers.
	// Configurations name the modules and not the unit.
	Modules []string `json:"modules,omitempty"`
	// Within, if above 0, says that the unit lies inside the sub-block that stands this many places
	// before it in Space.Units. Its level only counts while the sub-block has its first level,
	// dense. The sub-block itself has no weights and its first level no bytes, since the units
	// inside it account for both.
	Within int `json:"within,omitempty"`
	// Owners marks a shared unit of a width space, which gives one width to sub-blocks of equal size
	// in many layers. For each of its Modules it has the index of the unit that lists the module too,
	// and drops it at any level but its first. Shared units come before all others.
	Owners []int `json:"owners,omitempty"`
}

// Choice is one way to store a unit.
type Choice struct {
	Name  string `json:"name"`  // gptq-3b-g64, sparsegpt-0.4271, dense, drop
	Bytes int64  `json:"bytes"` // exact stored bytes, scales and masks included
	// Cost counts what the level removes: weights set to zero (sparsity) or sub-blocks (drop). A
	// switch of levels conserves the total cost. In a space where every Cost is 0 (quant), it
	// conserves the bytes instead.
	Cost int64 `json:"cost,omitempty"`
}

// Limits for valid spaces. They are far above any model and low enough to prevent overflows.
const (
	maxUnits  = 1 << 17
	maxLevels = 1 << 12 // of a unit
	maxName   = 512
	maxAmount = 1 << 44 // bytes, weights or cost of a unit; times maxUnits it fits an int64
)

// Validate returns an error if the space has no units, names that are empty, duplicate or would
// break a config file, a unit inside another, levels out of order, or numbers out of range.
func (s *Space) Validate() error {
	if _, err := kindOf(s.Kind); err != nil {
		return err
	}
	if len(s.Units) == 0 {
		return errors.New("search: space has no units")
	}
	if len(s.Units) > maxUnits {
		return fmt.Errorf("search: space has %d units, more than %d", len(s.Units), maxUnits)
	}
	if s.FixedBytes < 0 || s.FixedBytes > maxAmount {
		return fmt.Errorf("search: space has %d fixed bytes, want 0 to %d", s.FixedBytes, int64(maxAmount))
	}
	names := make(map[string]bool, len(s.Units)) // false: the unit may have others inside it
	costed := s.costed()
	if costed && s.Twins {
		return errors.New("search: a space whose levels have costs has no twins")
	}
	for i := range s.Units {
		u := &s.Units[i]
		if err := s.validateOwners(i); err != nil {
			return err
		}
		for _, name := range append([]string{u.Name}, u.Modules[len(u.Owners):]...) { // Owners list the rest.
			if err := checkName(name); err != nil {
				return fmt.Errorf("search: unit %d: %w", i, err)
			}
			if _, twice := names[name]; twice {
				return fmt.Errorf("search: unit %s is listed twice", name)
			}
			names[name] = !s.encloses(i)
		}
		err := u.validate(costed, s.Twins)
		if s.encloses(i) {
			err = u.validateSubBlock()
		}
		if err != nil {
			return fmt.Errorf("search: unit %s: %w", u.Name, err)
		}
		if u.Within != 0 && (u.Within < 1 || u.Within > i || s.Units[i-u.Within].Within != 0 || !s.encloses(i-u.Within) ||
			s.Units[i-1].Within != u.Within-1) {
			return fmt.Errorf("search: unit %s does not follow the units of its sub-block", u.Name)
		}
	}
	for name := range names {
		for at, r := range name {
			if r == '.' && names[name[:at]] {
				return fmt.Errorf("search: unit %s lies inside unit %s: their bytes would count twice", name, name[:at])
			}
		}
	}
	return nil
}

// Parts returns the names that stand for the unit in a configuration: its modules or, if it has
// none, its own name.
func (u *Unit) Parts() []string {
	if len(u.Modules) > 0 {
		return u.Modules
	}
	return []string{u.Name}
}

// Level returns the number of the level with the given name, -1 if the unit has none.
func (u *Unit) Level(name string) int {
	return slices.IndexFunc(u.Levels, func(l Choice) bool { return l.Name == name })
}

// firstOfSize returns level l of unit u or, for a twin, the first level of its size.
func (s *Space) firstOfSize(u, l int) int {
	for levels := s.Units[u].Levels; s.Twins && l > 0 && levels[l].Bytes == levels[l-1].Bytes; {
		l--
	}
	return l
}

func (u *Unit) validate(costed, twins bool) error {
	if len(u.Group) > maxName {
		return fmt.Errorf("its group's name has %d bytes, more than %d", len(u.Group), maxName)
	}
	if u.Params < 1 || u.Params > maxAmount {
		return fmt.Errorf("%d parameters, want 1 to %d", u.Params, int64(maxAmount))
	}
	if len(u.Levels) == 0 || len(u.Levels) > maxLevels {
		return fmt.Errorf("%d levels, want 1 to %d", len(u.Levels), maxLevels)
	}
	names := make(map[string]bool, len(u.Levels))
	for i, l := range u.Levels {
		if err := checkName(l.Name); err != nil {
			return fmt.Errorf("level %d: %w", i, err)
		}
		if names[l.Name] {
			return fmt.Errorf("level %s is listed twice", l.Name)
		}
		names[l.Name] = true
		if l.Bytes < 0 || l.Bytes > maxAmount {
			return fmt.Errorf("level %s: %d bytes, want 0 to %d", l.Name, l.Bytes, int64(maxAmount))
		}
		if l.Cost < 0 || l.Cost > maxAmount {
			return fmt.Errorf("level %s: cost %d, want 0 to %d", l.Name, l.Cost, int64(maxAmount))
		}
		if i == 0 {
			continue
		}
		before := u.Levels[i-1]
		switch {
		case l.Bytes > before.Bytes:
			return fmt.Errorf("levels are not sorted from largest to smallest: %s has %d bytes, %s before it %d",
				l.Name, l.Bytes, before.Name, before.Bytes)
		case costed && l.Cost <= before.Cost:
			return fmt.Errorf("levels are not sorted by rising cost: %s costs %d, %s before it %d", l.Name, l.Cost, before.Name, before.Cost)
		case !costed && !twins && l.Bytes == before.Bytes:
			return fmt.Errorf("levels %s and %s both have %d bytes", before.Name, l.Name, l.Bytes)
		}
	}
	return nil
}

// validateSubBlock validates a unit that encloses others.
func (u *Unit) validateSubBlock() error {
	if u.Params != 0 || len(u.Levels) < 2 || u.Levels[0] != (Choice{Name: LevelDense}) {
		return errors.New("a sub-block of other units has no weights itself, and dense without bytes as the first of several levels")
	}
	for _, l := range u.Levels[1:] {
		if err := checkName(l.Name); err != nil || l.Name == LevelDense || l.Cost != 0 || l.Bytes < 0 || l.Bytes > maxAmount {
			return fmt.Errorf("level %.64q has a name, bytes or a cost that a sub-block cannot have", l.Name)
		}
	}
	return nil
}

// checkName returns an error for a name that a config file of `unit: level` lines cannot hold.
func checkName(name string) error {
	if name == "" {
		return errors.New("a name is empty")
	}
	if len(name) > maxName {
		return fmt.Errorf("a name has %d bytes, more than %d", len(name), maxName)
	}
	for _, r := range name {
		if r <= ' ' || r == 0x7f || r == '\ufffd' || r == '#' {
			return fmt.Errorf("name %q holds a space, a control character, a # or invalid UTF-8", name)
		}
	}
	if strings.HasSuffix(name, ":") {
		return fmt.Errorf("name %q ends in a colon", name)
	}
	return nil
}

// ParseSpace reads a space from JSON and validates it.
func ParseSpace(data []byte) (*Space, error) {
	s := new(Space)
	if err := json.Unmarshal(data, s); err != nil {
		return nil, fmt.Errorf("search: reading a space: %w", err)
	}
	if err := s.Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// Params returns the number of weights in the units of the space.
func (s *Space) Params() int64 {
	var n int64
	for i := range s.Units {
		n += s.Units[i].Params
	}
	return n
}

// Digest returns 16 hexadecimal digits of the SHA-256 of the space's JSON. An optimiser's state
// includes it, so that the state cannot be restored on another space.
func (s *Space) Digest() string { return digestOf(s) }

// digestOf returns the digest of a space or a table.
func digestOf(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		panic("search: strings and finite numbers did not marshal: " + err.Error())
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}

// costed reports whether switches of levels conserve Cost rather than Bytes.
func (s *Space) costed() bool {
	for i := range s.Units {
		for _, l := range s.Units[i].Levels {
			if l.Cost != 0 {
				return true
			}
		}
	}
	return false
}

// MostLevels returns the greatest number of levels that any unit has.
func (s *Space) MostLevels() (n int) {
	for _, u := range s.Units {
		n = max(n, len(u.Levels))
	}
	return n
}
