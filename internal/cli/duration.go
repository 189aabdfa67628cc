package cli

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/resolve"
)

// duration is the value of a flag for a time, in Go's units or in days: 90m, 2h, 1d, 1d12h.
type duration time.Duration

// durationVar binds a flag for a time to p, whose value is the default.
func durationVar(f *pflag.FlagSet, p *time.Duration, name, usage string) {
	f.Var((*duration)(p), name, usage)
}

// String implements pflag.Value.
func (d *duration) String() string {
	if *d == 0 {
		return "0" // which pflag takes for no default
	}
	return time.Duration(*d).String()
}

// Type implements pflag.Value.
func (d *duration) Type() string { return "duration" }

// Set implements pflag.Value.
func (d *duration) Set(text string) error {
	t, err := resolve.ParseTime(text)
	if err == nil {
		*d = duration(t)
	}
	return err
}
