package workflows

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// rows makes a front of n points.
func rows(n int, held bool) []payload.FrontRow {
	var list []payload.FrontRow
	for i := range n {
		r := payload.FrontRow{ID: fmt.Sprintf("%016x", i), Bytes: 90_000_000 + int64(i), Bits: 3.062512345678, Scores: objective.Scores[float64]{KL: 0.123456789012345, NLL: 3.123456789012345}}
		if held {
			r.HeldOut = &payload.HeldOut{Scores: objective.Scores[float64]{NLL: 3.2}, StdErrors: objective.StdErrors{NLLErr: 0.01}}
			r.Uniform = &payload.HeldOut{Scores: objective.Scores[float64]{NLL: 3.4}, StdErrors: objective.StdErrors{NLLErr: 0.01}}
			r.Gain, r.GainErr = 0.2, 0.015
		}
		list = append(list, r)
	}
	return list
}

func TestRunPage(t *testing.T) {
	in := payload.RunInput{Folder: "/runs/r1", ID: "r1", Model: "SmolLM2", Space: jobs.SpaceQuant, Target: "bpw=3", Method: jobs.MethodEvoPress, Seed: 7}
	s := payload.Status{
		Folder: in.Folder, Phase: payload.PhaseSearch, Paused: true, Budget: 1000,
		Prepared: &payload.PrepareResult{Model: "SmolLM2 llama", SpaceText: "210 modules x 5 levels", DenseBytes: 269e6},
		BankID:   "bank/b0", Bank: &payload.BankResult{Units: 210, Levels: 1050, Bytes: 80e6, Reused: 3},
		Search: &payload.State{Step: 11, Generation: 4, Candidates: 300, Failed: 1, Tokens: 250, Best: 0.1234, Front: rows(2, false)},
	}
	require.Equal(t, `**SmolLM2** · quant · bpw=3 · evopress · seed 7

prepare → bank → **search** → finalists → report → done · **paused**

- model: SmolLM2 llama, 269.00 MB in 16 bits
- space: 210 modules x 5 levels
- bank: 1050 levels of 210 units, 80.00 MB, 3 reused
- search: 25 %, 250 of 1000 tokens, best KL 0.123 on fixed windows, 300 candidates (1 failed), generation 4 (workflow `+"`r1/search`"+`)
- folder: `+"`/runs/r1`"+`

| size | bits/weight | KL | NLL | id |
|---:|---:|---:|---:|---|
| 90.00 MB | 3.063 | 0.1235 | 3.1235 | `+"`000000000000`"+` |
| 90.00 MB | 3.063 | 0.1235 | 3.1235 | `+"`000000000000`"+` |
`+searchedNote, runPage(in, s))
}

func TestSpeedOnPage(t *testing.T) {
	s := payload.Status{Checked: payload.Checked{Speeds: []payload.FileSpeed{{Name: "m.gguf", Speed: 31.52, Where: "on a CPU"}}}}
	require.Contains(t, runPage(payload.RunInput{}, s), "- speed: m.gguf: 31.5 t/s measured on a CPU\n")
}

func TestHealingOnPage(t *testing.T) {
	s := payload.Status{Healing: &payload.Healing{Done: 1, Total: 2, Steps: 24, Mixes: 2, Flow: "r1/heal/d"}}
	require.Contains(t, runPage(payload.RunInput{}, s), "- healing: 2 configurations, 24 steps each, 1 done, workflow `r1/heal/d`\n")
	s.Healing.Mixes = 0
	require.Contains(t, runPage(payload.RunInput{}, s), "- healing: 1 of 2 points, workflow `r1/heal/d`\n")
}

func TestFrontTableWithHeldOutNumbers(t *testing.T) {
	list := append(rows(1, true), rows(1, false)...)
	require.Equal(t, `| size | bits/weight | KL | NLL | held-out NLL | uniform | gain | id |
|---:|---:|---:|---:|---:|---:|---:|---|
| 90.00 MB | 3.063 | 0.1235 | 3.1235 | 3.2000 ± 0.0100 | 3.4000 | +0.2000 ± 0.0150 | `+"`000000000000`"+` |
| 90.00 MB | 3.063 | 0.1235 | 3.1235 |  |  |  | `+"`000000000000`"+` |
`+searchedNote, frontTable(list))
}

func TestFrontTableIsBounded(t *testing.T) {
	require.Equal(t, payload.FrontRows+2, strings.Count(frontTable(rows(50, false)), "|\n"))
	require.Equal(t, "no front yet\n", frontTable(nil))
}

// The payloads that every step adds to the history stay small.
func TestPayloadsAreSmall(t *testing.T) {
	b, err := json.Marshal(payload.AdvanceResult{Front: rows(payload.FrontRows, false), Batches: make([][2]int, 64)})
	require.NoError(t, err)
	require.Less(t, len(b), 4096)
	b, err = json.Marshal(payload.State{Front: rows(payload.FrontRows, false)})
	require.NoError(t, err)
	require.Less(t, len(b), 4096)
}

func TestTrainingPage(t *testing.T) {
	in := payload.FinetuneInput{Folder: "/runs/t1", Model: "SmolLM2", Method: "spiel-ag", Objective: jobs.ObjectiveKL}
	s := payload.Status{Phase: payload.PhaseTrain, Training: &payload.Training{
		Prepared: &payload.PrepareFinetuneResult{Model: "SmolLM2 llama", Bytes: 80e6, Trainable: 2_000_000, Targets: 210, Examples: 60, Note: "2 examples are cut",
			Before: payload.HeldOutLoss{NLL: 3.2, NLLError: 0.01, KL: 0.5, KLError: 0.02}},
		Step: 64, Steps: 128, Loss: 0.25, Trained: 32, Tokens: 131072, Seconds: 160,
	}}
	page := `**SmolLM2** · spiel-ag · kl

prepare → **train** → finish → done

- model: SmolLM2 llama, 80.00 MB
- trains: 2000000 parameters in 210 matrices, on 60 examples
- note: 2 examples are cut
- step 64 of 128, loss 0.2500, 819 tokens/s, 5m20s left
- folder: ` + "`/runs/t1`" + `

| held-out | size | KL | NLL |
|---|---:|---:|---:|
| before | 80.00 MB | 0.5000 ± 0.0200 | 3.2000 ± 0.0100 |
`
	require.Equal(t, page, trainingPage(in, s))
	s.Training.Finished = &payload.FinishFinetuneResult{Delta: "/runs/t1/delta.safetensors", DeltaBytes: 16e6, Bytes: 96e6, After: payload.HeldOutLoss{NLL: 3, NLLError: 0.01, KL: 0.3, KLError: 0.02, Windows: 10}}
	require.Equal(t, page+"| after | 96.00 MB | 0.3000 ± 0.0200 | 3.0000 ± 0.0100 |\n\ndelta: `/runs/t1/delta.safetensors`, 16.00 MB\n", trainingPage(in, s))
}

func TestSubnetsPage(t *testing.T) {
	in := payload.SubnetsInput{Folder: "/runs/n1", Model: "SmolLM2", Seed: 7}
	s := payload.Status{Phase: "tune", Subnets: &payload.Subnets{At: 2, Steps: []payload.SubnetsStep{
		{Name: "sorted", Does: "a model", Done: true}, {Name: "first", Does: "a search", Done: true, Run: &payload.RunInput{ID: "n1-first"}},
		{Name: "tune", Does: "a training", Training: &payload.FinetuneInput{ID: "n1-tune"}, Execution: "e1"}, {Name: "tuned", Does: "a model"}}}}
	page := `**SmolLM2** · subnetworks · seed 7

| step | | | workflow |
|---|---|---|---|
| sorted | a model | done |  |
| first | a search | done | [n1-first](namespaces/default/workflows/n1-first) |
| **tune** | a training | running | [n1-tune](namespaces/default/workflows/n1-tune/e1/user-metadata) |
| tuned | a model |  |  |

- folder: ` + "`/runs/n1`\n"
	require.Equal(t, page, subnetsPage(in, s, "default"))
	s.Phase = payload.PhaseDone
	require.Contains(t, subnetsPage(in, s, "default"), "| a training | stopped by the user |")
}
