package search

import (
	"fmt"
	"slices"
	"strings"
)

// Kinds of spaces. The kind determines which targets make sense and which defaults a search uses.
// Everything else about a space is in its units.
const (
	Sparsity = "sparsity" // units are linear modules, levels are weight sparsities
	Quant    = "quant"    // units are linear modules, levels are bit widths
	Drop     = "drop"     // units are attention and MLP sub-blocks, levels are dense and drop
	Width    = "width"    // units are attention and MLP sub-blocks, levels are dense, narrower MLPs and drop
	Joint    = "joint"    // both of these: a bit width for each linear module, unless its sub-block is dropped
)

// removal is what the levels of a space remove. [Choice].Cost counts it.
type removal int

const (
	removesNothing removal = iota
	removesWeights         // single weights of a unit
	removesUnits           // units as a whole
)

// kind holds the properties of a kind of space.
type kind struct {
	name    string
	removes removal
	// subBlocks is set if units are whole sub-blocks. A gradient says next to nothing of what happens
	// when one changes, only a score does.
	subBlocks bool
	target    string // kind of target that counts what is removed, or stored bits if nothing is
	// published is EvoPress's schedule, with numbers of tokens in place of windows. If Generations
	// is 0, it depends on the number of dropped units.
	published Schedule
}

// kinds is the table of kinds.
var kinds = []kind{
	{Sparsity, removesWeights, false, TargetSparsity, Schedule{Initial: Stage{64, 2048}, Offspring: 64, Flips: 3,
		Stages: []Stage{{8, 2048}, {2, 16384}, {1, 65536}}, Generations: 400}},
	{Quant, removesNothing, false, TargetBits, Schedule{Initial: Stage{64, 2048}, Offspring: 128, Flips: 3,
		Stages: []Stage{{16, 2048}, {4, 16384}, {1, 131072}}, Generations: 150}},
	{Drop, removesUnits, true, TargetDrop, Schedule{Initial: Stage{64, 2048}, Offspring: 32, Flips: 3,
		Stages: []Stage{{2, 2048}, {1, 32768}}}},
	// EvoPress has no such spaces: the schedules come from its most similar spaces.
	{Width, removesNothing, true, TargetBits, Schedule{Initial: Stage{64, 2048}, Offspring: 32, Flips: 3,
		Stages: []Stage{{2, 2048}, {1, 32768}}, Generations: 150}},
	{Joint, removesNothing, false, TargetBits, Schedule{Initial: Stage{64, 2048}, Offspring: 128, Flips: 3,
		Stages: []Stage{{16, 2048}, {4, 16384}, {1, 131072}}, Generations: 150}},
}

// kindOf returns the kind with the given name.
func kindOf(name string) (kind, error) {
	at := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
	if at < 0 {
		var names []string
		for _, k := range kinds {
			names = append(names, k.name)
		}
		return kind{}, fmt.Errorf("search: space of unknown kind %q, want %s", name, strings.Join(names, " or "))
	}
	return kinds[at], nil
}

// kind returns the kind of a space that has been validated.
func (s *Space) kind() kind {
	k, _ := kindOf(s.Kind)
	return k
}

// SubBlocks reports whether the units are whole sub-blocks.
func (s *Space) SubBlocks() bool { return s.kind().subBlocks }

// drops reports whether each level either keeps its unit unchanged or removes it as a whole.
func (s *Space) drops() bool { return s.kind().removes == removesUnits }

// TargetKinds returns the kinds of targets to ask of a kind of space, none if there is no such
// space.
func TargetKinds(space string) []string {
	k, err := kindOf(space)
	if err != nil {
		return nil
	}
	return []string{k.target, TargetSize}
}

// PublishedSchedule returns the schedule of EvoPress for a kind of space, with its token counts
// rounded up to whole windows of seqLen tokens. It takes 26 to 184 million tokens and is meant for
// accelerators. units is the number of sub-blocks of a type, and drop is how many of them to drop;
// only drop spaces use them.
func PublishedSchedule(name string, seqLen, units, drop int) (Schedule, error) {
	if seqLen < 1 {
		return Schedule{}, fmt.Errorf("search: windows of %d tokens", seqLen)
	}
	k, err := kindOf(name)
	if err != nil {
		return Schedule{}, err
	}
	windows := func(st Stage) Stage { return Stage{st.Keep, (st.Windows + seqLen - 1) / seqLen} }
	s := k.published
	s.Initial, s.Stages = windows(s.Initial), slices.Clone(s.Stages)
	for i, st := range s.Stages {
		s.Stages[i] = windows(st)
	}
	if k.removes == removesUnits {
		s.Generations = max(1, int(float64(drop*(units-drop))/1.5))
	}
	return s, nil
}
