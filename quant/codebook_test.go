package quant

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
)

// eachCodebook runs a test for every type that has a codebook.
func eachCodebook(t *testing.T, f func(t *testing.T, typ packed.GGMLType, book *packed.GGMLCodebook)) {
	t.Helper()
	eachType(t, func(t *testing.T, typ packed.GGMLType) {
		if book := typ.Codebook(); book != nil {
			f(t, typ, book)
		}
	})
}

// bruteForce returns the least Σ v·(x - scale·k)² of 8 weights over all points and signs.
func bruteForce(book *packed.GGMLCodebook, x, v *[octet]float64, scale float64) float64 {
	// For each point, signs follow the weights; if their number must be even and is odd, the
	// cheapest one changes.
	sum, odd, cheapest := 0.0, 0, math.Inf(1)
	for _, w := range x {
		if w < 0 {
			odd ^= 1
		}
	}
	var with, without [2]float64 // the least errors of each point of the octet, with and without a changed sign
	n := octet / book.Dim
	for i := range n {
		with[i], without[i] = math.Inf(1), math.Inf(1)
		for at := 0; at < len(book.Points); at += book.Dim {
			e, change := 0.0, math.Inf(1)
			for j, k := range book.Points[at : at+book.Dim] {
				w, u := math.Abs(x[i*book.Dim+j]), v[i*book.Dim+j]
				if book.Offset != 0 {
					w, k = x[i*book.Dim+j], k+book.Offset
				}
				d := w - scale*float64(k)
				e += u * d * d
				change = min(change, 4*u*w*scale*float64(k))
			}
			without[i], with[i] = min(without[i], e), min(with[i], e+change)
		}
		sum += without[i]
		cheapest = min(cheapest, with[i]-without[i])
	}
	if book.EvenSigns && odd == 1 {
		sum += cheapest
	}
	return sum
}

// nearestPoints rounds 8 weights, with the type's offset added.
func nearestPoints(p *codebookIndex, x, v *[octet]float64, scale float64) kernel.Octet {
	octets := []kernel.Octet{{X: x, V: v, Scale: scale, Offset: float64(p.book.Offset)}}
	p.points.Round(octets)
	return octets[0]
}

// TestNearestPoint compares the search for points with the best one of all.
func TestNearestPoint(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 8))
	eachCodebook(t, func(t *testing.T, typ packed.GGMLType, book *packed.GGMLCodebook) {
		p := codebookPoints(typ)
		sum, least := 0.0, 0.0
		for range 2000 {
			var x, v [octet]float64
			top := p.values[len(p.values)-1]
			for j := range x {
				x[j], v[j] = 0.4*top*r.NormFloat64(), math.Exp(r.NormFloat64())
			}
			scale := 0.5 + r.Float64()
			got := nearestPoints(p, &x, &v, scale).Err(scale)
			for j, w := range x {
				got += v[j] * w * w
			}
			want := bruteForce(book, &x, &v, scale)
			if got < want*(1-1e-9) {
				t.Fatalf("error %v, the least is %v", got, want)
			}
			sum, least = sum+got, least+want
		}
		t.Logf("errors are %.4f of the least", sum/least)
		if sum > 1.02*least {
			t.Errorf("errors of %v in all, the least are %v", sum, least)
		}
	})
}

// simpleVectors rounds to the nearest points with scales from the largest weights.
func simpleVectors(typ packed.GGMLType, w []float32) []float32 {
	p, book := codebookPoints(typ), typ.Codebook()
	out := make([]float32, len(w))
	top := float64(book.Values[len(book.Values)-1])
	for at := 0; at < len(w); at += superSize {
		largest := func(x []float32) (size float64) {
			for _, v := range x {
				size = max(size, math.Abs(float64(v)))
			}
			return size
		}
		b := packed.CodebookBlock{Scale: float16.EncodeF16(float32(largest(w[at:at+superSize]) / top / p.scaleOf(one, book.ScaleTop)))}
		for i := range b.Signs {
			s := i * octet / book.Sub
			if i*octet%book.Sub == 0 {
				k := math.Round((largest(w[at+i*octet:][:book.Sub])/top/p.scaleOf(b.Scale, 0) - 1) / 2)
				b.Scales[s] = uint8(min(max(k, 0), float64(book.ScaleTop)))
			}
			var x, v [octet]float64
			for j := range x {
				x[j], v[j] = float64(w[at+i*octet+j]), 1
			}
			c := nearestPoints(p, &x, &v, p.scaleOf(b.Scale, int(b.Scales[s])))
			copy(b.Codes[i*octet/book.Dim:], c.Codes[:octet/book.Dim])
			if book.Offset == 0 {
				b.Signs[i] = c.Signs
			}
			book.Octet((*[octet]float32)(out[at+i*octet:]), &b, i)
		}
	}
	return out
}

// randomVectors returns a random block of a type.
func randomVectors(r *rand.Rand, typ packed.GGMLType) []byte {
	book := typ.Codebook()
	b := packed.CodebookBlock{Scale: float16.EncodeF16(0.01 + 0.01*r.Float32())}
	subs := superSize / book.Sub
	for s := range subs { // one of the largest, as in every block written by a quantizer
		b.Scales[s] = uint8(book.ScaleTop * (s + subs/2) / (subs + subs/2 - 1))
	}
	for i := range superSize / book.Dim {
		b.Codes[i] = uint16(r.IntN(len(book.Points) / book.Dim))
	}
	for i := range b.Signs {
		if book.Offset != 0 {
			b.Signs[i] = uint8(i / 4 % 2)
			continue
		}
		if b.Signs[i] = uint8(r.IntN(256)); book.EvenSigns && bits.OnesCount8(b.Signs[i])%2 == 1 {
			b.Signs[i] ^= 1
		}
	}
	data := make([]byte, typ.BlockBytes())
	book.Pack(data, &b)
	return data
}
