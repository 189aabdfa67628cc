package cli

import (
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// TestDuration checks that the flag for a time takes days and whatever Go does.
func TestDuration(t *testing.T) {
	flag := func(p *time.Duration) pflag.Value {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		durationVar(f, p, "time", "")
		return f.Lookup("time").Value
	}
	for text, want := range map[string]time.Duration{"2h": 2 * time.Hour, "1h30m": 90 * time.Minute, "1d": 24 * time.Hour, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour, "0": 0} {
		var d, again time.Duration
		if err := flag(&d).Set(text); err != nil || d != want {
			t.Errorf("%s: %v, %v, want %v", text, d, err, want)
		}
		if flag(&again).Set(flag(&d).String()) != nil || again != d {
			t.Errorf("%s: written as %s and read as %v", text, flag(&d), again)
		}
	}
	for _, text := range []string{"", "d", "xd", "-1d", "1d2", "1d1d", "2 days", "tomorrow"} {
		if d := time.Duration(0); flag(&d).Set(text) == nil {
			t.Errorf("%q is %v", text, d)
		}
	}
}
