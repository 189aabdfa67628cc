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

// SetFiles makes files for llama.cpp the result of a new run that nothing else is asked of. given
// are the keys that the user named, if only to leave them empty. On the builtin model, that shows
// all of it in less than a minute, always on the same windows. Call it before [Run.SetNew].
func (j *Run) SetFiles(given []string) {
	builtin := j.Model == "" || j.Model == Builtin
	other := slices.ContainsFunc([]string{"space", "deployable", "bits", "group", "quant-method"}, func(key string) bool { return slices.Contains(given, key) })
	t, err := search.ParseTarget(j.Target) // an error is for Validate
	whole := !slices.Contains(given, "target")
	if !other && err == nil && (whole || t.Kind == search.TargetSize || t.Kind == search.TargetBits) {
		j.Deployable = DeployableGGUF
		if whole && builtin && !slices.Contains(given, "write") && j.Memory == "" {
			j.Sizes = []string{"2MB"}
		}
	}
	if builtin && j.Deployable == DeployableGGUF && !slices.Contains(given, "max-windows") {
		j.MaxWindows = 64
	}
}
