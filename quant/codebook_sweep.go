package quant

import (
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// scaleGuess says where the best scale of a sub-block lies, and which scales are tried around it.
type scaleGuess struct {
	rms, largest float64 // These are the factors of the weights' root mean square and largest size.
	// room is the largest scale of a block, relative to the largest guess for its original weights.
	room   float64
	trials int
	ratio  float64 // between the scales of two trials
}

// scaleGuesses has least-squares fits to the scales that [codebookScales.try] finds in SmolLM3-3B.
// They are 9 to 17 % off on average, which the trials make up for.
var scaleGuesses = map[packed.GGMLType]scaleGuess{
	packed.IQ1S:   {0.91, 0.142, 1.3, 3, 1.18},
	packed.IQ1M:   {0.79, 0.244, 1.25, 4, 1.14},
	packed.IQ2XXS: {0.02, 0.0097, 1.2, 3, 1.16},
	packed.IQ2XS:  {0.0126, 0.0136, 1.2, 5, 1.12},
	packed.IQ2S:   {0.0156, 0.0126, 1.25, 5, 1.12},
	packed.IQ3XXS: {0.005, 0.0129, 1.2, 12, 1.045},
	packed.IQ3S:   {0.0232, 0.054, 1.1, 14, 1.04},
}

// of returns the guess for weights x whose importances v add up to 1.
func (g *scaleGuess) of(x, v []float32) float64 {
	var squares float32
	var largest uint32
	for i, w := range x {
		squares += float32(float32(w*w) * v[i])
		largest = max(largest, math.Float32bits(w)&^(1<<31))
	}
	return float64(g.rms*math.Sqrt(float64(squares))) + float64(g.largest*float64(math.Float32frombits(largest)))
}

// groupOctets is the number of octets that a row has in a group of the sweep.
const groupOctets = obs.GroupSize / octet

// codebookSweep quantizes a matrix to a type with a codebook, by [obs.Factor.SweepGroups] and
// [obs.Factor.Descend].
//
// The 16-bit scale of a block comes from a guess. When the sweep reaches a sub-block, it is rounded
// with a few scales, and the best of these roundings is stored as it is.
type codebookSweep struct {
	*codebookIndex
	guess  scaleGuess
	cols   int
	blocks []packed.CodebookBlock
	shares []float32 // of each column in the importance of its sub-block

	// The rest is scratch space for one panel. Each octet of a search points into x and v, and it is
	// there twice if the type has an offset: with the offset added, and then with it subtracted.
	rowMajor         [width * obs.GroupSize]float32
	x                [width * obs.GroupSize]float64
	v                [obs.GroupSize]float64
	group, proposals []kernel.Octet
	variants         int
}

// sweepCodebook quantizes w (rows x cols, row-major).
func sweepCodebook(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	s := &codebookSweep{codebookIndex: codebookPoints(t), guess: scaleGuesses[t], cols: cols, variants: 1}
	if s.book.Offset != 0 {
		s.variants = 2
	}
	s.group, s.proposals = s.octets(groupOctets), s.octets(1)
	for sub := range slices.Chunk(f.OrderByGroups(), s.book.Sub) {
		sum := 0.0
		for _, v := range sub {
			sum += v
		}
		for _, v := range sub {
			s.shares = append(s.shares, float32(v/sum))
		}
	}
	s.blocks = make([]packed.CodebookBlock, len(w)/superSize)
	for i := range s.blocks {
		at := i * superSize
		if !s.chooseUnit(&s.blocks[i], w[at:][:superSize], s.shares[at%cols:]) {
			return nil, scaleTooLarge(at/cols, at%cols, superSize)
		}
	}
	stored := kernel.NewPanels(rows, cols)
	stored.Pack(0, w, rows)
	original := &kernel.Panels{Rows: rows, Cols: cols, Data: slices.Clone(stored.Data)}
	f.SweepGroups(stored, s.round)
	f.Descend(original, stored, octet, s)
	data := make([]byte, t.Bytes(rows, cols))
	for i := range s.blocks {
		s.book.Pack(data[i*t.BlockBytes():], &s.blocks[i])
	}
	return packed.NewGGML(t, rows, cols, data)
}

// octets returns the searches for n octets in each row of a panel.
func (s *codebookSweep) octets(n int) []kernel.Octet {
	all := make([]kernel.Octet, width*n*s.variants)
	for i := range all {
		o, at := &all[i], i/s.variants
		o.X, o.V = (*[octet]float64)(s.x[at*octet:]), (*[octet]float64)(s.v[at%n*octet:])
		o.Offset = float64(s.book.Offset) * float64(1-2*(i%s.variants))
	}
	return all
}

// chooseUnit sets the 16-bit scale of a block with the weights w. It returns false if that is too large.
func (s *codebookSweep) chooseUnit(b *packed.CodebookBlock, w, shares []float32) bool {
	largest := 0.0
	for at := 0; at < superSize; at += s.book.Sub {
		largest = max(largest, s.guess.of(w[at:at+s.book.Sub], shares[at:]))
	}
	b.Scale = float16.EncodeF16(float32(s.guess.room * largest / s.scaleOf(one, s.book.ScaleTop)))
	return b.Scale < infinite
}

// block returns the block that holds the weight of a row in a column.
func (s *codebookSweep) block(row, col int) *packed.CodebookBlock {
	return &s.blocks[uint(row*s.cols+col)/superSize]
}

// load makes the columns of a panel in x, with their importances, the ones that searches point to.
func (s *codebookSweep) load(x []float32, importance []float64) {
	n := copy(s.v[:], importance)
	kernel.Transpose(s.rowMajor[:], n, x, width, n, width)
	for i, w := range s.rowMajor[:n*width] {
		s.x[i] = float64(w)
	}
}

// subBlock is the state of the search for a sub-block.
type subBlock struct {
	block       *packed.CodebookBlock
	octets      []kernel.Octet
	first       int     // its first octet in the block
	unit, scale float64 // the scale whose integer is 0, and the one to try next
	least       float64 // the error of what is stored so far
}

// round stores a group of the sweep. Its own columns do not absorb each other's errors, which leaves
// the rounding of the best trial intact. The descent makes up for that.
func (s *codebookSweep) round(g *obs.Group) {
	s.load(g.X, g.Importance)
	var room [2 * width]subBlock
	subs, size, first := room[:0], s.book.Sub, g.Columns[0]
	lowest := 1.0
	for range s.guess.trials - 1 {
		lowest /= math.Sqrt(s.guess.ratio)
	}
	for i := range g.Rows {
		b := s.block(g.Row+i, first)
		unit := s.scaleOf(b.Scale, 0)
		for j := 0; j < obs.GroupSize; j += size {
			at := i*obs.GroupSize + j
			guess := s.guess.of(s.rowMajor[at:at+size], s.shares[first+j:])
			guess = min(max(guess, unit), unit*float64(2*s.book.ScaleTop+1))
			octets := s.group[at/octet*s.variants:][:size/octet*s.variants]
			subs = append(subs, subBlock{b, octets, (first + j) % superSize / octet, unit, lowest * guess, math.Inf(1)})
		}
	}
	for range s.guess.trials {
		for i := range subs {
			sub := &subs[i]
			for j := range sub.octets {
				sub.octets[j].Scale = sub.scale
			}
			sub.scale *= s.guess.ratio
		}
		s.points.Round(s.group[:g.Rows*groupOctets*s.variants])
		for i := range subs {
			s.keepBetter(&subs[i])
		}
	}
	clear(s.rowMajor[g.Rows*obs.GroupSize:])
	for at := range g.Rows * groupOctets {
		b := s.block(g.Row+at/groupOctets, first)
		s.book.Octet((*[octet]float32)(s.rowMajor[at*octet:]), b, first%superSize/octet+at%groupOctets)
	}
	kernel.Transpose(g.X, width, s.rowMajor[:], obs.GroupSize, width, obs.GroupSize)
}

// keepBetter stores the last rounding of a sub-block, with the integer scale that fits it best, if
// that lowers the error. A block whose scale is 0 has nothing to store.
func (s *codebookSweep) keepBetter(sub *subBlock) {
	var variant [groupOctets]uint8
	var sum kernel.Rounding
	if s.variants == 1 {
		sum = total(sub.octets)
	} else {
		sum = s.chooseOffsets(sub.octets, &variant)
	}
	k, best := 0, sum.VXK/sum.VKK/sub.unit/2
	if best > 0 {
		k = int(min(best, float64(s.book.ScaleTop)))
	}
	e := sum.Err(sub.unit * float64(2*k+1))
	if !(e < sub.least) || sub.unit == 0 {
		return
	}
	n := len(sub.octets) / s.variants
	sub.least, sub.block.Scales[uint32(sub.first)/uint32(n)] = e, uint8(k)
	for i := range n {
		s.store(sub.block, sub.first+i, sub.octets[i*s.variants:], variant[i])
	}
}

// chooseOffsets sets the better variant for each run of octets that share an offset, and returns the
// sum of these roundings.
func (s *codebookSweep) chooseOffsets(octets []kernel.Octet, variant *[groupOctets]uint8) (sum kernel.Rounding) {
	span := s.book.OffsetSpan / octet
	for at := 0; 2*at < len(octets); at += span {
		var both [2]kernel.Rounding
		for i := range 2 * span {
			both[i%2].VXK += octets[2*at+i].VXK
			both[i%2].VKK += octets[2*at+i].VKK
		}
		chosen := better(both[0], both[1], octets[0].Scale)
		for i := range span {
			variant[at+i] = chosen
		}
		sum.VXK, sum.VKK = sum.VXK+both[chosen].VXK, sum.VKK+both[chosen].VKK
	}
	return sum
}

// store sets the codes of a block's octet to a variant of those that a search has found.
func (s *codebookSweep) store(b *packed.CodebookBlock, at int, found []kernel.Octet, variant uint8) {
	o := &found[variant]
	if b.Signs[at] = o.Signs | variant; s.book.Dim == 4 {
		b.Codes[2*at], b.Codes[2*at+1] = o.Codes[0], o.Codes[1]
	} else {
		b.Codes[at] = o.Codes[0]
	}
}

// proposal returns the block and the index of a row's octet in a step of the descent, with the
// variants that were searched for it and the one to take.
func (s *codebookSweep) proposal(step *obs.Step, row int) (
	b *packed.CodebookBlock, at int, found []kernel.Octet, variant uint8,
) {
	b, at, found = s.block(step.Row+row, step.First), step.First%superSize/octet, s.proposals[row*s.variants:]
	switch {
	case s.book.OffsetSpan == octet:
		variant = better(found[0].Rounding, found[1].Rounding, found[0].Scale)
	case s.variants == 2: // Other octets share the offset.
		variant = b.Signs[at]
	}
	return b, at, found, variant
}

// Propose rounds an octet in each row of a panel with the scales that the sweep has chosen.
func (s *codebookSweep) Propose(step *obs.Step) {
	s.load(step.X, step.Importance)
	sub, searched := step.First%superSize/s.book.Sub, s.proposals[:step.Rows*s.variants]
	for i := range step.Rows {
		b := s.block(step.Row+i, step.First)
		scale := s.scaleOf(b.Scale, int(b.Scales[sub]))
		searched[i*s.variants].Scale, searched[(i+1)*s.variants-1].Scale = scale, scale
	}
	s.points.Round(searched)
	var proposed packed.CodebookBlock
	for i := range step.Rows {
		b, _, found, variant := s.proposal(step, i)
		proposed.Scale, proposed.Scales[0] = b.Scale, b.Scales[sub]
		s.store(&proposed, 0, found, variant)
		s.book.Octet((*[octet]float32)(s.rowMajor[i*octet:]), &proposed, 0)
	}
	kernel.Transpose(step.X, width, s.rowMajor[:], octet, step.Rows, octet)
}

// Accept stores the codes that Propose has found for a row.
func (s *codebookSweep) Accept(step *obs.Step, row int) { s.store(s.proposal(step, row)) }
