package space

import (
	"slices"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// fastTypes are left out of the default types because another type of their size rounds better.
// Many devices run them faster than that type.
var fastTypes = []string{"q4_0", "q3_K"}

// twinGain is how many times as fast a type must decode to be offered beside a preferred type of
// its size. Each twin adds to the time of pricing, and two measurements of a type differ by 5 %.
const twinGain = 1.1

// Types returns the types that the levels of a deployable job are taken from.
func Types(job jobs.Run) []string {
	types, _ := twinsOf(job)
	return types
}

// twinsOf returns the types of a job for llama.cpp, and a function that reports whether a level is
// faster on the job's device than another one of its size. Without the times of a real device the
// function is nil. A user who names types gets no others.
func twinsOf(job jobs.Run) (types []string, faster func(a, b search.Choice) bool) {
	table, err := job.DeviceTable()
	if err != nil || !job.OnDevice() || job.Method != jobs.MethodGuided {
		return job.Types, nil
	}
	types = job.Types
	if slices.Equal(types, jobs.DefaultTypes(job.Deployable)) {
		types = slices.Concat(types, fastTypes)
	}
	return types, func(a, b search.Choice) bool {
		return fasterOn(table, a, b) || table.CPU != nil && fasterOn(*table.CPU, a, b)
	}
}

// fasterOn reports whether level a decodes clearly faster than level b. A type that the table lacks
// is not faster than any.
func fasterOn(t device.Table, a, b search.Choice) bool {
	time := func(c search.Choice) float64 {
		l, _ := level.Parse(c.Name) // the names are those of levels
		kind, _ := l.GGML()
		return t.Types[kind.String()].Decode
	}
	return time(a) > 0 && twinGain*time(a) <= time(b)
}
