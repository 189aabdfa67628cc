package jobs

import (
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/search"
)

// What follows are the defaults of new jobs. They can become better with every version, since the
// file of a job keeps what it began with. The SetDefaults methods say what a zero field of such a
// file means, and must go on to say so.

// SetNew sets the fields of a new run that its user left open. fast says that the CPU has
// instructions for [NumericsFast].
func (j *Run) SetNew(fast bool) {
	set(&j.Numerics, newNumerics(fast))
	if j.Space == "" || j.Quantizes() {
		if j.Imatrix != "" {
			set(&j.QuantMethod, QuantImatrix)
			set(&j.Deployable, DeployableGGUF)
		}
		set(&j.QuantMethod, QuantCD)
	}
	if j.Speed > 0 && j.Space == "" && len(j.Bits) == 0 && j.Group == 0 {
		set(&j.Deployable, DeployableGGUF)
	}
	unlimited := j.Budget == 0 && j.Time == 0
	j.SetDefaults()
	if unlimited && j.Method == MethodGuided {
		j.Budget = j.FirstTokens()
	}
	if j.ByTypes() && j.Method == MethodGuided && !j.Paced() {
		set(&j.Device, DeviceAny)
	}
	if j.Method == MethodGuided && j.refinable() == nil {
		set(&j.Refine, RefineAuto)
	}
	// Rotation evens out the inputs by itself, and imported levels fit the model as it is.
	if j.Rotate || len(j.Imports) > 0 && j.foldable() {
		set(&j.Fold, FoldNone)
	} else if j.foldable() {
		set(&j.Fold, FoldAuto)
	}
}

// Earlier returns the jobs that the same command was in earlier versions, before some of its
// settings had a default. A run that began as one of them goes on so.
func (j Run) Earlier() (all []Run) {
	if j.IsDemo() {
		was := j
		was.SeqLen, was.MaxWindows, was.Types = 512, builtinWindows, DefaultTypes(j.Deployable)
		if j.Budget == j.FirstTokens() {
			was.Budget = was.FirstTokens()
		}
		return append([]Run{was}, was.Earlier()...)
	}
	if j.Refine != "" && j.Refine != RefineAuto || j.Fold != "" && j.Fold != FoldAuto || j.Rotate { // which no earlier command had
		return nil
	}
	if j.Refine != "" || j.Fold != "" {
		j.Refine, j.Fold = "", ""
		all = append(all, j)
	}
	if j.Device == DeviceAny {
		j.Device = ""
		all = append(all, j)
	}
	return all
}

// SetNew sets the fields of a new training that its user left open, as [Run.SetNew] does.
func (j *Training) SetNew(fast bool) {
	set(&j.Numerics, newNumerics(fast))
	j.SetDefaults()
}

// SetNew sets the fields of a new search for subnetworks that its user left open, as [Run.SetNew]
// does.
func (j *Subnets) SetNew(fast bool) {
	set(&j.Numerics, newNumerics(fast))
	j.SetDefaults()
}

func newNumerics(fast bool) string {
	if fast {
		return NumericsFast
	}
	return NumericsExact
}

// SetSize sets the size of the subnetwork to go on with, if the user left it open, to 70 % of the
// model's, which is in bytes with 16 bits a weight.
func (j *Subnets) SetSize(whole int64) {
	set(&j.Size, strconv.FormatInt(int64(0.7*float64(whole)), 10))
}

// builtinWindows is the number of text windows that GGUF files of the built-in model are made with.
const builtinWindows = 64

// The settings of the demonstration, which is a run of the built-in model without a size. It shows
// every step of a run, on so little text that a new user does not have to wait.
const (
	demoSize    = "2MB"
	demoSeqLen  = 128
	demoWindows = 32
)

// demoTypes are the types of llama.cpp's best-known presets, so the front and the baselines share
// their quantized matrices. The types with codebooks would take most of the time.
var demoTypes = []string{"q6_K", "q5_K", "q4_K", "q3_K", "q2_K"}

// demoKeys are the settings that a demonstration can have. With any other, the usual defaults apply.
var demoKeys = []string{"model", "name", "seed", "budget", "time", "refine", "numerics", "evaluator", "workers", "bank"}

// IsDemo reports whether the job has the settings of the demonstration.
func (j Run) IsDemo() bool {
	return j.Model == Builtin && j.Text == "" && slices.Equal(j.Sizes, []string{demoSize}) &&
		j.SeqLen == demoSeqLen && j.MaxWindows == demoWindows && slices.Equal(j.Types, demoTypes)
}

// SetFiles makes files for llama.cpp the result of a new run that nothing else is asked of. given
// are the keys that the user named, if only to leave them empty. Call it before [Run.SetNew].
func (j *Run) SetFiles(given []string) {
	builtin := j.Model == "" || j.Model == Builtin
	named := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(given, key) })
	}
	other := named("space", "deployable", "bits", "group", "quant-method")
	t, err := search.ParseTarget(j.Target) // an error is for Validate
	if !other && err == nil && (!named("target") || t.Kind == search.TargetSize || t.Kind == search.TargetBits) {
		j.Deployable = DeployableGGUF
	}
	if !builtin || j.Deployable != DeployableGGUF {
		return
	}
	if !named("max-windows") {
		j.MaxWindows = builtinWindows
	}
	if other || named("target", "write") || j.Memory != "" {
		return
	}
	j.Sizes = []string{demoSize}
	if !slices.ContainsFunc(given, func(key string) bool { return !slices.Contains(demoKeys, key) }) {
		j.SeqLen, j.MaxWindows, j.Types = demoSeqLen, demoWindows, slices.Clone(demoTypes)
	}
}
