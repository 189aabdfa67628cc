package search

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Kinds of targets.
const (
	TargetSparsity = "sparsity" // mean fraction of the units' weights that are zero
	TargetBits     = "bpw"      // stored bits per weight of the units, scales and masks included
	TargetDrop     = "drop"     // fraction of the sub-blocks that is removed, in equal parts attention and MLP
	TargetSize     = "size"     // stored bytes of the whole model
)

// Target is the size that all candidates of a search must meet. The zero Target stands for the
// whole front. In JSON it is the string that [ParseTarget] reads.
type Target struct {
	Kind  string  // TargetSparsity, TargetBits, TargetDrop or TargetSize
	Value float64 // fraction, bits per weight, fraction or bytes
}

// sizeUnits are the units of a size, in small letters.
var sizeUnits = map[string]float64{
	"": 1, "b": 1, "k": 1e3, "kb": 1e3, "m": 1e6, "mb": 1e6, "g": 1e9, "gb": 1e9, "t": 1e12, "tb": 1e12,
	"kib": 1 << 10, "ki": 1 << 10, "mib": 1 << 20, "mi": 1 << 20, "gib": 1 << 30, "gi": 1 << 30, "tib": 1 << 40, "ti": 1 << 40,
}

// ParseTarget reads sparsity=0.5, bpw=3, drop=25% or size=90MB, a size as [ParseSize] reads it. The
// empty string gives the zero Target.
func ParseTarget(s string) (Target, error) {
	if s == "" {
		return Target{}, nil
	}
	kind, value, ok := strings.Cut(s, "=")
	if !ok {
		return Target{}, fmt.Errorf("target %q, want one like sparsity=0.5, bpw=3, drop=0.25 or size=90MB", s)
	}
	t := Target{Kind: kind}
	low, high := 0.0, 1.0
	parse := func(s string) (float64, error) { return strconv.ParseFloat(s, 64) }
	switch kind {
	case TargetSparsity, TargetDrop:
		parse = ParseFraction
	case TargetBits:
		low, high = 0.001, 64
	case TargetSize:
		parse = parseSize
		low, high = 1, 1<<60
	default:
		return Target{}, fmt.Errorf("target %q is of unknown kind %q, want sparsity, bpw, drop or size", s, kind)
	}
	v, err := parse(value)
	if err != nil {
		if kind == TargetSize || decimalComma(value) {
			return Target{}, fmt.Errorf("target %q: %w", s, numberError(value, err))
		}
		return Target{}, fmt.Errorf("target %q: %q is not a number", s, value)
	}
	t.Value = v
	if !(t.Value >= low && t.Value <= high) {
		return Target{}, fmt.Errorf("target %q is not between %g and %g", s, low, high)
	}
	return t, nil
}

// parseSize reads a size as a number of bytes.
func parseSize(s string) (float64, error) {
	text := strings.TrimSpace(s)
	number := strings.TrimRightFunc(text, unicode.IsLetter)
	unit, ok := sizeUnits[strings.ToLower(text[len(number):])]
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if !ok || err != nil {
		return 0, fmt.Errorf("%q is not a size, want one like 90MB, 4.5GB or 2GiB (kB, MB, GB, KiB, MiB, GiB)", s)
	}
	return v * unit, nil
}

// commaNumber matches a number that has a comma for the point: 4,5GB.
var commaNumber = regexp.MustCompile(`^\s*[0-9]+,[0-9]+\s*[A-Za-z%]*\s*$`)

func decimalComma(s string) bool { return commaNumber.MatchString(s) }

// numberError returns the error for a number that cannot be read, which names a decimal comma.
func numberError(s string, err error) error {
	if decimalComma(s) {
		return fmt.Errorf("%q has a decimal comma, want a point as in %s", s, strings.TrimSpace(strings.Replace(s, ",", ".", 1)))
	}
	return err
}

// ParseSize reads a number of bytes with an optional unit, in small or capital letters and with or
// without the B: 90MB, 4.5G, 2 GiB. kB, MB and GB are powers of 1000, KiB, MiB and GiB of 1024.
func ParseSize(s string) (int64, error) {
	bytes, err := parseSize(s)
	if err == nil && bytes >= 0 && bytes <= 1<<60 {
		return int64(bytes), nil
	}
	if err == nil {
		err = fmt.Errorf("%q is not a size", s)
	}
	return 0, fmt.Errorf("search: %w", numberError(s, err))
}

// sizeText returns a size as people write it, rounded up to four digits, so that what is named as
// the smallest size is one that can be asked for.
func sizeText(bytes float64) string {
	unit, scale := "B", 1.0
	for _, u := range []string{"kB", "MB", "GB"} {
		if bytes < 1000*scale {
			break
		}
		unit, scale = u, 1000*scale
	}
	digits := math.Pow(10, max(0, 3-math.Floor(math.Log10(max(1, bytes/scale)))))
	return strconv.FormatFloat(math.Abs(math.Ceil(bytes/scale*digits-1e-9))/digits, 'f', -1, 64) + unit
}

// ParseFraction reads a number, or a percentage such as 50%, which is the number 0.5.
func ParseFraction(s string) (float64, error) {
	number, percent := strings.CutSuffix(s, "%")
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil {
		return 0, numberError(s, fmt.Errorf("search: %q is not a fraction, want one like 0.25 or 25%%", s))
	}
	if percent {
		v /= 100
	}
	return v, nil
}

// String returns t in the form that [ParseTarget] reads.
func (t Target) String() string {
	if t.Kind == "" {
		return ""
	}
	return t.Kind + "=" + strconv.FormatFloat(t.Value, 'f', -1, 64)
}

// MarshalText implements [encoding.TextMarshaler].
func (t Target) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (t *Target) UnmarshalText(text []byte) (err error) {
	*t, err = ParseTarget(string(text))
	return err
}

// measure is the quantity that a target limits: stored bytes or the negative of the cost of a
// level. Both are larger for larger candidates.
type measure bool

const (
	byBytes measure = false
	byCost  measure = true
)

func (m measure) of(l Choice) int64 {
	if m == byCost {
		return -l.Cost
	}
	return l.Bytes
}

// conserved returns the measure that a switch of levels in s conserves.
func (s *Space) conserved() measure { return measure(s.costed()) }

// total returns the measure of all units of a candidate.
func (s *Space) total(m measure, c Candidate) int64 {
	var n int64
	for u := range c {
		n += s.amount(m, c, u)
	}
	return n
}

// totalOf returns the measure of some units of a candidate.
func (s *Space) totalOf(m measure, c Candidate, units []int) (n int64) {
	for _, u := range units {
		n += s.amount(m, c, u)
	}
	return n
}

// groups returns the units of each group. Groups are in the order of their first unit.
func (s *Space) groups() [][]int {
	var out [][]int
	at := map[string]int{}
	for i := range s.Units {
		g, ok := at[s.Units[i].Group]
		if !ok {
			g = len(out)
			at[s.Units[i].Group] = g
			out = append(out, nil)
		}
		out[g] = append(out[g], i)
	}
	return out
}

// slack returns how far a level may be above the share of a unit without exceeding it: one weight
// if levels remove whole weights, otherwise a small number for the rounding of shares.
func (s *Space) slack(m measure) float64 {
	if m == byCost && s.kind().removes == removesWeights {
		return 1
	}
	return 1e-3
}

// goal is a target in terms of the units of a space.
type goal struct {
	m     measure
	sets  []bound   // each unit is in one of these
	ideal []float64 // the share of each unit: the measure that it would have if levels were continuous
}

// bound limits the total measure of a set of units.
type bound struct {
	units []int
	aim   int64 // units are raised only up to this total
	limit int64 // maximum; it differs from aim by the rounding of costs to whole weights
}

// CheckTarget returns an error if no candidate of s can meet t. The error names the possible range.
func (s *Space) CheckTarget(t Target) error {
	_, err := s.goal(t)
	return err
}

// Meets reports whether c is no larger than t allows.
func (s *Space) Meets(t Target, c Candidate) bool {
	goals, err := s.goalsOf(t)
	return err == nil && slices.ContainsFunc(goals, func(g goal) bool { return s.meets(g, c) })
}

// goalsOf returns all goals that meet a target. The first is the one that [Space.goal] returns.
func (s *Space) goalsOf(t Target) ([]goal, error) {
	if s.drops() && t.Kind == TargetDrop {
		return s.dropGoals(t)
	}
	g, err := s.goal(t)
	return []goal{g}, err
}

func (s *Space) goal(t Target) (goal, error) {
	all := s.units()
	params := float64(s.Params())
	g := goal{ideal: make([]float64, len(s.Units))}
	var aim, slack float64
	var show func(total float64) string // formats a total in the unit of the target
	switch {
	case t.Kind == s.kind().target && s.kind().removes == removesWeights:
		if !s.costed() {
			return goal{}, fmt.Errorf("search: target %s: the levels of the space do not say how many weights they remove", t)
		}
		g.m = byCost
		aim = -t.Value * params
		slack = float64(len(s.Units)) / 2
		show = func(total float64) string { return fmt.Sprintf("%.4g", 0-total/params) }
	case t.Kind == s.kind().target && s.drops():
		goals, err := s.dropGoals(t)
		if err != nil {
			return goal{}, err
		}
		return goals[0], nil
	case t.Kind == TargetBits:
		aim = t.Value * params / 8
		slack = 1e-6
		show = func(total float64) string { return fmt.Sprintf("%.4g", 8*total/params) }
	case t.Kind == TargetSize:
		aim = t.Value - float64(s.FixedBytes)
		show = func(total float64) string { return sizeText(total + float64(s.FixedBytes)) }
	default:
		return goal{}, fmt.Errorf("search: target %q is not one for a %s space", t, s.Kind)
	}
	low, high := s.span(g.m, all)
	if t.Kind == TargetSize { // the largest candidate fits into more, too
		aim = min(aim, high)
	}
	if aim+slack < low || aim-slack > high {
		from, to := low, high
		if g.m == byCost { // the range of what is removed, not of what is left
			from, to = high, low
		}
		asked := t.String()
		if t.Kind == TargetSize {
			asked = TargetSize + "=" + sizeText(t.Value)
		}
		err := fmt.Errorf("%w: with these settings, the compressed model has a %s from %s to %s", ErrUnreachable, t.Kind, show(from), show(to))
		if g.m != byCost {
			err = &RangeError{Min: int64(low) + s.FixedBytes, Max: int64(high) + s.FixedBytes, Err: err}
		}
		return goal{}, &TargetError{asked, err}
	}
	s.share(g.m, all, aim, g.ideal)
	g.sets = []bound{{units: all, aim: int64(math.Floor(aim + min(slack, 1e-6))), limit: int64(math.Floor(aim + slack))}}
	if g.m == byCost {
		c := s.fill(g, func(units []int) []int { return units })
		if removed := s.Cost(c); float64(removed) > slack-aim { // no levels remove just as many
			if removed = s.removable(int64(slack - aim)); removed == 0 {
				return goal{}, fmt.Errorf("search: target %s: %w: even the smallest step in a single unit removes more than that", t, ErrUnreachable)
			}
			g.sets[0].aim, g.sets[0].limit = -removed, -removed
		}
	}
	return g, nil
}

// maxRemovable is the maximum number of totals that removable tells apart.
const maxRemovable = 1 << 24

// removable returns the largest total cost that a candidate can have and that is at most most. If
// the costs have so small a common divisor that there are too many totals, it returns most: some
// candidate is near enough.
func (s *Space) removable(most int64) int64 {
	var step int64
	for _, u := range s.Units {
		most -= u.Levels[0].Cost
		for _, l := range u.Levels {
			step = divisor(step, l.Cost-u.Levels[0].Cost)
		}
	}
	least := s.Cost(make(Candidate, len(s.Units)))
	if step == 0 || most/step >= maxRemovable {
		return least + most
	}
	totals, with := big.NewInt(1), new(big.Int) // bit i is set if a candidate removes i steps
	within := new(big.Int).Lsh(big.NewInt(1), uint(most/step)+1)
	within.Sub(within, big.NewInt(1))
	for _, u := range s.Units {
		next := new(big.Int)
		for _, l := range u.Levels {
			if n := (l.Cost - u.Levels[0].Cost) / step; n <= most/step {
				next.Or(next, with.Lsh(totals, uint(n)))
			}
		}
		totals = next.And(next, within)
	}
	return least + int64(totals.BitLen()-1)*step
}

// partOf returns the goal that is a part of the way from the largest candidate to g, 0 < part ≤ 1.
func (s *Space) partOf(g goal, part float64) goal {
	if part >= 1 {
		return g
	}
	sets := slices.Clone(g.sets)
	for i, b := range sets {
		_, high := s.span(g.m, b.units)
		sets[i].aim = int64(math.Floor(high + float64(part*(float64(b.aim)-high))))
		sets[i].limit = sets[i].aim
	}
	g.sets = sets
	return g
}

// span returns the smallest and the largest total measure of the units.
func (s *Space) span(m measure, units []int) (low, high float64) {
	total := func(c Candidate) float64 { return float64(s.totalOf(m, c, units)) }
	return min(total(s.smallest(true)), total(s.smallest(false))), total(make(Candidate, len(s.Units)))
}

// smallest returns the candidate with the last level of every unit. If drop is false, it keeps the
// sub-blocks that enclose other units.
func (s *Space) smallest(drop bool) Candidate {
	c := make(Candidate, len(s.Units))
	for u := range c {
		if drop || !s.encloses(u) {
			c[u] = len(s.Units[u].Levels) - 1
		}
	}
	return c
}

// share sets ideal to each unit's share of aim. All units have the same measure per weight, except
// those whose levels do not go that far: these have their extreme, and the others share the rest.
func (s *Space) share(m measure, units []int, aim float64, ideal []float64) {
	weight := func(u int) float64 {
		if s.drops() && m == byCost {
			return float64(len(s.Units[u].Parts()))
		}
		return float64(s.Units[u].Params)
	}
	units = slices.DeleteFunc(slices.Clone(units), s.encloses) // they have no share themselves
	low, high := math.Inf(1), math.Inf(-1)
	for _, u := range units {
		levels := s.Units[u].Levels
		low = min(low, float64(m.of(levels[len(levels)-1]))/weight(u))
		high = max(high, float64(m.of(levels[0]))/weight(u))
	}
	for range 100 { // bisection, until low and high meet
		mid := low + float64((high-low)/2)
		var sum float64
		for _, u := range units {
			levels := s.Units[u].Levels
			ideal[u] = min(max(mid*weight(u), float64(m.of(levels[len(levels)-1]))), float64(m.of(levels[0])))
			sum += ideal[u]
		}
		if sum < aim {
			low = mid
		} else {
			high = mid
		}
	}
}
