package cli

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/jobs"
)

// quantity is the value of a flag for a number that has a unit or a range.
type quantity[T ~int | ~int64] struct {
	p     *T
	kind  string // as the help names it
	zero  string // stands for 0; pflag takes "0" and "" for no default
	parse func(string) (T, error)
}

// durationVar binds a flag for a time, in Go's units or in days, to p, whose value is the default.
func durationVar(f *pflag.FlagSet, p *time.Duration, name, usage string) {
	f.Var(quantity[time.Duration]{p, "duration", "0", resolve.ParseTime}, name, usage)
}

// tokensVar binds a flag that counts tokens to p, whose value is the default.
func tokensVar(f *pflag.FlagSet, p *int64, name, usage string) {
	f.Var(quantity[int64]{p, "tokens", "0", jobs.ParseTokens}, name, usage)
}

// String implements pflag.Value.
func (q quantity[T]) String() string {
	if *q.p == 0 {
		return q.zero
	}
	return fmt.Sprint(*q.p)
}

// Type implements pflag.Value.
func (q quantity[T]) Type() string { return q.kind }

// Set implements pflag.Value.
func (q quantity[T]) Set(text string) error {
	n, err := q.parse(text)
	if err == nil {
		*q.p = n
	}
	return err
}
