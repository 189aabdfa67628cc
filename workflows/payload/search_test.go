package payload

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A search ends with its budget or its time, so the one that is used up further counts.
func TestProgressOfSearch(t *testing.T) {
	s := State{Time: 100 * time.Second}
	s.Take(AdvanceResult{Tokens: 500, Candidates: 26, Asked: 313, Generation: 3, Stage: "slope", Best: 0.02851, BestBytes: 2e6}, 20*time.Second)
	const note = "best KL 0.0285 at 2.00 MB on fixed windows, 313 candidates, generation 3 slope"
	require.Equal(t, "50 %, 500 of 1000 tokens, "+note, s.Line(1000))
	require.Equal(t, "20 %, 20 of 100 seconds, "+note, s.Line(1<<40))

	s.Take(AdvanceResult{Candidates: 7, Ended: EndedTime}, 130*time.Second) // of an older worker
	require.Equal(t, "100 %, 100 of 100 seconds, 320 candidates, generation 0; the time limit was reached", s.Line(1000))
}

func TestRowWithoutScores(t *testing.T) {
	row := FrontRow{ID: "a", Bytes: 8, Bits: 4}
	data, err := json.Marshal(row)
	require.NoError(t, err)
	require.JSONEq(t, `{"id": "a", "bytes": 8, "bits_per_weight": 4}`, string(data))
	row.NLL = 2 // the dense model
	data, err = json.Marshal(row)
	require.NoError(t, err)
	require.JSONEq(t, `{"id": "a", "bytes": 8, "bits_per_weight": 4, "kl": 0, "nll": 2}`, string(data))
}
