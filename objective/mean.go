package objective

import (
	"fmt"
	"math"
)

// Mean is a mean over tokens with its standard error, which assumes that windows are independent, or
// a mean over the questions of a task.
type Mean struct {
	Value float64 `json:"value"`  // nats per token, or a share of the questions
	Error float64 `json:"stderr"` // standard error
}

// Text formats the mean and its error with the given number of decimals.
func (m Mean) Text(decimals int) string {
	return fmt.Sprintf("%.*f ± %.*f", decimals, m.Value, decimals, m.Error)
}

// MeanOf returns the mean over tokens, given the sum and the number of tokens of each window. The
// standard error treats the mean as a ratio estimator; for windows of one length it is the standard
// deviation of the windows' means over the square root of their number. It is 0 for a single
// window.
func MeanOf(sums []float64, tokens []int) Mean {
	var total, count float64
	for i, s := range sums {
		total += s
		count += float64(tokens[i])
	}
	m := Mean{Value: total / count}
	if len(sums) < 2 {
		return m
	}
	var squares float64
	for i, s := range sums {
		d := s - float64(m.Value*float64(tokens[i]))
		squares += float64(d * d)
	}
	n := float64(len(sums))
	m.Error = math.Sqrt(squares*n/(n-1)) / count
	return m
}
