package ui

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestFrontBeforeScores checks that the front of a run that was interrupted before it measured
// anything is no empty table, however long it is.
func TestFrontBeforeScores(t *testing.T) {
	for _, points := range []int{3, 10 * payload.FrontRows} {
		f := front.Front{Partial: true}
		for i := range points {
			var p front.Point
			p.ID, p.Size = fmt.Sprintf("mix%03d", i), objective.Size{Bytes: int64(i+1) * 1e6}
			f.Points = append(f.Points, p)
		}
		var out bytes.Buffer
		(&Console{Stdout: &out, Stderr: &out}).PrintFront(f)
		if n := strings.Count(out.String(), "\nmix"); n < min(points, 10) || n > payload.FrontRows || !strings.Contains(out.String(), "Nothing has been measured yet") {
			t.Errorf("%d of %d points in\n%s", n, points, out.String())
		}
	}
}
