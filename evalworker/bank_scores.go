package evalworker

import (
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
)

// bankScores is the folder of a bank with held-out scores, which runs of other sizes reuse for the
// dense model and the baselines. They are copies, so a failure to store or read one only costs
// time.
const bankScores = "scores"

// bankScore returns the path of the shared copy of a score, or "" if the run has no bank or
// scores of its own, with the numbers of a task or a command.
func bankScore(r *rundir.Run, digest string) string {
	if r.Prepared.Bank == nil || r.Job.Measures() {
		return ""
	}
	return filepath.Join(r.BankDir(), bankScores, digest+".json")
}

// scoreFromBank takes a held-out score from the bank into the run folder. ok is false if the bank
// has none.
func scoreFromBank(r *rundir.Run, digest string) (s rundir.Score, ok bool) {
	path := bankScore(r, digest)
	if path == "" || durable.ReadJSON(path, &s) != nil || s.Digest != digest || s.Failed != "" || !s.Has(len(s.Windows)) || len(s.Windows) == 0 {
		return s, false
	}
	return s, writeComplete(r, s) == nil
}

// scoreToBank stores a held-out score in the bank.
func scoreToBank(r *rundir.Run, s rundir.Score) {
	if path := bankScore(r, s.Digest); path != "" && s.Failed == "" {
		_ = durable.Write(path, durable.EncodeJSON(s)) // the run folder has it
	}
}
