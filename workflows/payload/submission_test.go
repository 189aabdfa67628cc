package payload

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInputs(t *testing.T) {
	require.ErrorContains(t, json.Unmarshal([]byte(`{"job": {}, "taem": "red"}`), new(RunInput)), "taem")
	typed, err := json.Marshal(Submission{Job: map[string]any{"size": "2MB"}, Quick: true, Team: "red", Weight: 2})
	require.NoError(t, err)
	for data, want := range map[string]RunInput{
		string(typed):          {Job: `{"size":"2MB"}`, Quick: true, Tuning: Tuning{Team: "red", Weight: 2}},
		`"size: 2MB\n"`:        {Job: "size: 2MB\n"},
		`{"job": "size: 2MB"}`: {Job: "size: 2MB"},
		`{"model": "builtin"}`: {Job: `{"model": "builtin"}`},
		`{"run": "r", "folder": "/laptop/r", "job": {"seed": 1}, "cost": {}}`: {Job: `{"seed": 1}`},
		`{"folder": "/runs/r", "id": "r", "model": "builtin", "budget": 5}`:   {Folder: "/runs/r", ID: "r", Model: "builtin", Budget: 5},
	} {
		for range 2 { // the workflow passes it on to the intake
			var got RunInput
			require.NoError(t, json.Unmarshal([]byte(data), &got))
			require.Equal(t, want, got, data)
			again, err := json.Marshal(got)
			require.NoError(t, err)
			data = string(again)
		}
	}
}
