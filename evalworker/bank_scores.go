package rundir

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
)

// bankScores is the folder of a bank with held-out scores, which runs of other sizes reuse for the
// dense model and the baselines. They are copies, so a failure to store or read one only costs
// time.
const bankScores = "scores"

// bankScore returns the path of the shared copy of a score, or "" if the run has no bank.
func (r *Run) bankScore(digest string) string {
	if r.Prepared.Bank == nil {
		return ""
	}
	return filepath.Join(r.BankDir(), bankScores, digest+".json")
}

// ScoreFromBank takes a held-out score from the bank into the run folder. ok is false if the bank
// has none.
func (r *Run) ScoreFromBank(digest string) (s Score, ok bool) {
	path := r.bankScore(digest)
	if path == "" {
		return s, false
	}
	data, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(data, &s) != nil || s.Digest != digest || s.Failed != "" || !s.has(len(s.Windows)) || len(s.Windows) == 0 {
		return s, false
	}
	return s, r.WriteScore(s) == nil
}

// ScoreToBank stores a held-out score in the bank.
func (r *Run) ScoreToBank(s Score) {
	if path := r.bankScore(s.Digest); path != "" && s.Failed == "" {
		_ = durable.Write(path, durable.EncodeJSON(s)) // the run folder has it
	}
}
