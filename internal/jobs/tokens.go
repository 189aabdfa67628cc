package jobs

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// tokenUnits are the units of a number of tokens, in capitals.
var tokenUnits = map[string]float64{"": 1, "K": 1e3, "M": 1e6, "G": 1e9, "B": 1e9}

// ParseTokens reads a number of tokens with an optional unit: 150000, 150k, 2M, 1.5G (or B).
func ParseTokens(s string) (int64, error) {
	if n, err := strconv.ParseInt(s, 0, 64); err == nil { // as flags of whole numbers are read
		return n, nil
	}
	number := strings.TrimRight(s, "kKmMgGbB")
	unit, ok := tokenUnits[strings.ToUpper(s[len(number):])]
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if n := math.Round(v * unit); ok && err == nil && math.Abs(n) < 1<<62 {
		return int64(n), nil
	}
	return 0, fmt.Errorf("%q is not a number of tokens, want one like 150000, 150k or 2M", s)
}

// tokenKeys are the keys of a job's file that take a number of tokens.
var tokenKeys = map[string]bool{"budget": true, "calibration-tokens": true}

// ParseContext reads the length of a context in tokens, as runtimes take it: 8192, or in units of 1024
// or its square, 32k or 1M.
func ParseContext(s string) (int, error) {
	number, unit := s, int64(1)
	if cut, ok := strings.CutSuffix(strings.ToLower(s), "k"); ok {
		number, unit = cut, 1<<10
	} else if cut, ok := strings.CutSuffix(strings.ToLower(s), "m"); ok {
		number, unit = cut, 1<<20
	}
	n, err := strconv.ParseInt(number, 10, 32)
	if err != nil || n < 1 || n > math.MaxInt32/unit {
		return 0, fmt.Errorf("%q is not a context length, want a number of tokens such as 8192 or 32k", s)
	}
	return int(n * unit), nil
}
