package device

import (
	"fmt"
	"maps"
	"slices"
)

// cores has the times of one core by the kind of CPU, for machines without llama.cpp. They are the
// mean of two runs of `bench --types --threads 1` with llama.cpp 0.9.0 on an AMD EPYC (Zen 4), with
// its kernels for Zen 4 and for Haswell.
var cores = map[string]string{
	"avx2": "block=23723/22325,f16=108/21.1,iq1_m=126/14,iq1_s=128/14.6,iq2_s=121/15.2," +
		"iq2_xs=109/13.9,iq2_xxs=129/15.6,iq3_s=176/17.1,iq3_xxs=178/16.2,iq4_nl=50.7/10.1," +
		"iq4_xs=80.3/12.1,mxfp4=56.6/11.3,nvfp4=96.4/25.8,q2_K=50.3/10.3,q3_K=72.3/12.7," +
		"q4_0=52.7/11.6,q4_1=106/21.1,q4_K=54.1/10,q5_0=118/18.9,q5_1=127/26.7," +
		"q5_K=84.2/12.5,q6_K=65.3/12.5,q8_0=95.7/13.8,tq1_0=54.5/14.8,tq2_0=32.8/9.57," +
		"cache:f16=434,cache:iq4_nl=843,cache:q4_0=697,cache:q4_1=732,cache:q5_0=1.02e+03," +
		"cache:q5_1=1.09e+03,cache:q8_0=485",
	"avx512": "block=22495/19704,f16=96.8/23.9,iq1_m=103/12,iq1_s=107/9.71,iq2_s=107/10.3," +
		"iq2_xs=92.6/10.4,iq2_xxs=106/9.74,iq3_s=158/15.3,iq3_xxs=141/11.6,iq4_nl=41.7/8.77," +
		"iq4_xs=67.1/8.18,mxfp4=48.3/6.7,nvfp4=84.2/26.4,q2_K=35.4/12.6,q3_K=58.9/8.49," +
		"q4_0=44/8.06,q4_1=97.9/23.8,q4_K=40.2/7.63,q5_0=98.1/13.9,q5_1=117/23.6," +
		"q5_K=69.2/7.43,q6_K=49/10.8,q8_0=82.6/13.1,tq1_0=48.4/13.9,tq2_0=27.8/7.44," +
		"cache:f16=199,cache:iq4_nl=829,cache:q4_0=620,cache:q4_1=660,cache:q5_0=881," +
		"cache:q5_1=902,cache:q8_0=433",
}

// anyLine is the mean of the two kinds as they were first measured. Jobs name it, so it never
// changes.
const anyLine = "block=23109/21014,f16=102/22.5,iq1_m=115/13,iq1_s=117/12.1,iq2_s=114/12.7," +
	"iq2_xs=101/12.2,iq2_xxs=117/12.7,iq3_s=167/16.2,iq3_xxs=159/13.9,iq4_nl=46.2/9.43," +
	"iq4_xs=73.7/10.2,mxfp4=52.5/9.01,nvfp4=90.3/26.1,q2_K=42.9/11.5,q3_K=65.6/10.6," +
	"q4_0=48.3/9.85,q4_1=102/22.5,q4_K=47.2/8.83,q5_0=108/16.4,q5_1=122/25.1," +
	"q5_K=76.7/9.98,q6_K=57.2/11.7,q8_0=89.1/13.4,tq1_0=51.5/14.4,tq2_0=30.3/8.51," +
	"cache:f16=316,cache:iq4_nl=836,cache:q4_0=658,cache:q4_1=696,cache:q5_0=951," +
	"cache:q5_1=996,cache:q8_0=459"

// Any returns times that stand for a CPU in general. They say which types are faster, not how fast.
func Any() Table { return mustParse(anyLine) }

// Kinds returns the kinds of CPU that [OfKind] knows.
func Kinds() []string { return slices.Sorted(maps.Keys(cores)) }

// bandwidth is the memory's speed that [OfKind] assumes, in bytes a picosecond: 40 GB/s, about what
// two channels of DDR4 deliver.
const bandwidth = 40e9 / 1e12

// OfKind returns an estimate for so many cores of a kind of CPU, and whether the kind is known. The
// cores share the arithmetic evenly, but decode no faster than the memory delivers the weights.
// bits returns the bits of a weight of a type.
func OfKind(kind string, threads int, bits func(string) float64) (Table, bool) {
	line, ok := cores[kind]
	if !ok {
		return Table{}, false
	}
	t, n := mustParse(line), float64(threads)
	t.Device, t.Runtime, t.Threads = fmt.Sprintf("a typical %s CPU", kind), "the table that comes with paretopress, not measured here", threads
	for name, r := range t.Types {
		t.Types[name] = Rate{Decode: max(r.Decode/n, bits(name)/8/bandwidth), Prefill: r.Prefill / n}
	}
	for name := range t.Cache {
		t.Cache[name] /= n
	}
	return t, true
}

func mustParse(line string) Table {
	t, err := ParseLine(line)
	if err != nil {
		panic("device: a table of the program: " + err.Error())
	}
	return t
}
