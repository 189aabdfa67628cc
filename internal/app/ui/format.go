package ui

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/objective"
)

// PerToken formats a comparison with the dense model at single positions.
func PerToken(p objective.PerToken) string {
	text := fmt.Sprintf("median %s, 99 %% below %s, 99.9 %% below %s; the most likely token is the same at %.1f %% of positions", Small(p.Median), Small(p.P99), Small(p.P999), 100*p.SameTop)
	if p.Rerouted > 0 {
		text += fmt.Sprintf("; a layer selects different experts for %.1f %% of tokens", 100*p.Rerouted)
	}
	return text
}

// AtChance warns that a task is too hard for the dense model.
const AtChance = "the original model does no better than random answers: the task says nothing about compressed models"

// WithError formats a mean over windows with its standard error, which a single window has not.
func WithError(mean, stderr float64) string {
	if stderr == 0 {
		return fmt.Sprintf("%.5f", mean)
	}
	return fmt.Sprintf("%.5f ± %.5f", mean, stderr)
}

// JoinNotes joins two notes.
func JoinNotes(a, b string) string {
	if b == "" {
		return a
	}
	return a + "; " + b
}

// About formats a duration that is not known better than by a tenth.
func About(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(1, int(d.Seconds()+0.5)))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()+0.5))
	}
	return fmt.Sprintf("%.1fh", d.Hours())
}

// Rate formats the time of a token, in nanoseconds, as tokens a second.
func Rate(ns int64) string { return objective.Times{Decode: ns}.Speed() + " t/s" }

// Small formats a score with four decimals, or with two digits if it is smaller than that shows.
func Small(v float64) string {
	if math.Abs(v) < 1e-9 { // rounding
		v = 0
	}
	if v != 0 && math.Abs(v) < 1e-3 {
		return fmt.Sprintf("%.2g", v)
	}
	return fmt.Sprintf("%.4f", v)
}

// Clock prints a time for people.
func Clock(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("Jan _2 15:04")
}

// HostOf returns the host in the identity of a worker, PID@HOST@.
func HostOf(identity string) string {
	if parts := strings.Split(identity, "@"); len(parts) > 1 {
		return parts[1]
	}
	return identity
}

// AtLeast returns a size as people write it, rounded up, so that --size takes it as it is printed.
func AtLeast(bytes int64) string {
	step := int64(1e7)
	switch {
	case bytes < 1e6:
		step = 1e2
	case bytes < 1e9:
		step = 1e4
	}
	return Megabytes((bytes + step - 1) / step * step)
}

func suffix(note string) string {
	if note == "" {
		return ""
	}
	return "  " + note
}

// Count formats n with at most four characters: 950, 12k, 3.4M.
func Count(n int64) string {
	switch {
	case n < 10_000:
		return fmt.Sprint(n)
	case n < 1_000_000:
		return fmt.Sprintf("%dk", n/1000)
	case n < 10_000_000:
		return fmt.Sprintf("%.1fM", float64(n)/1e6)
	case n < 1_000_000_000:
		return fmt.Sprintf("%dM", n/1_000_000)
	}
	return fmt.Sprintf("%.1fG", float64(n)/1e9)
}

// ShortDuration formats a duration in its two largest units.
func ShortDuration(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1fs", d.Seconds())
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	}
	return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
}

// Megabytes formats a number of bytes in decimal kilobytes, megabytes or gigabytes.
func Megabytes(n int64) string { return machine.SizeText(n) }

// AtMost returns a size as people write it, rounded down.
func AtMost(bytes int64) string {
	switch {
	case bytes >= 10_000_000_000:
		return fmt.Sprintf("%.1fGB", math.Floor(float64(bytes)/1e8)/10)
	case bytes >= 1_000_000_000:
		return fmt.Sprintf("%.2fGB", math.Floor(float64(bytes)/1e7)/100)
	case bytes < 1_000_000:
		return fmt.Sprintf("%.1fkB", math.Floor(float64(bytes)/1e2)/10)
	}
	return fmt.Sprintf("%.2fMB", math.Floor(float64(bytes)/1e4)/100)
}
