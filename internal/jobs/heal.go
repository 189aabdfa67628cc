package jobs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/search"
)

// Points of the front that a run can heal, beside size=VALUE for the best one of at most that size.
const (
	HealBest  = "best"  // the search's answers
	HealFront = "front" // all points with a score on held-out text
)

// Default amounts of text for healing, in tokens.
const (
	healTokens = 300_000 // in all
	healStep   = 4096    // per step
)

// healRank is the default rank of LoRA for healing. It is small because the factors are stored
// beside quantized weights and count towards the size, which more bits use better than higher
// ranks.
const healRank = 1

// defaultHealMethod returns the method that heals points unless the job names one. Quantized weights
// take in other scales, which not all methods of quantization have. Every other change lies beside
// them, so that its size counts.
func (j Run) defaultHealMethod() string {
	scaled := slices.Contains([]string{QuantGPTQ, QuantCD, QuantRTN, QuantImatrix, QuantActOrder}, j.QuantMethod)
	switch {
	case !j.Quantizes():
		return "spiel-ag"
	case scaled && j.HealRank == 0 && j.HealDensity == 0:
		return "scales"
	}
	return "lora"
}

// HealMixes is the maximum number of mixes of levels among which healing chooses; see
// [Run.HealComparisons].
const HealMixes = 4

// HealComparisons returns the numbers of steps after which the worse half of the mixes that are
// being healed drops out. It is empty unless the run has one answer to heal, the one for its
// target.
//
// The mix that is best before healing need not be the best after it. DarwinLM (arXiv 2502.07780)
// therefore chooses its models after a short training; here the trainings of the better half go on.
func (j Run) HealComparisons() []int {
	if j.Heal != HealBest || j.Target == "" {
		return nil
	}
	return []int{max(1, j.HealSteps/8), max(1, j.HealSteps/4)}
}

// HealTokens returns the maximum numbers of tokens for healing a point and for the mixes that drop
// out meanwhile.
func (j Run) HealTokens() (point, others int64) {
	job := j.Healing("", "")
	point = job.Tokens()
	left := HealMixes
	for _, steps := range j.HealComparisons() {
		job.Steps = steps
		others += int64(left/2) * job.Tokens()
		left -= left / 2
	}
	return point, others
}

// validateHealing checks the options for healing, except those that only the trainer can check.
func (j Run) validateHealing() error {
	if j.Heal == "" {
		if j.HealMethod != "" || j.HealDensity != 0 || j.HealRank != 0 || j.HealLearningRate != 0 || j.HealSteps != 0 {
			return fmt.Errorf("--heal-method, --heal-density, --heal-rank, --heal-learning-rate, --heal-steps: these need "+
				"--heal to select the models to heal: %s, %s or %s=VALUE", HealBest, HealFront, search.TargetSize)
		}
		return nil
	}
	if t, err := search.ParseTarget(j.Heal); err == nil && t.Kind == search.TargetSize {
		if _, err := ParseSize(strings.TrimPrefix(j.Heal, search.TargetSize+"=")); err != nil {
			return fault.Setting("heal", "%w", err)
		}
		return nil
	}
	return oneOf("heal", j.Heal, HealBest, HealFront, search.TargetSize+"=VALUE")
}

// Healing returns the training that heals a point of the run. config is the file with the levels of
// the point, bank the folder of the run's bank. The training is a distillation from the dense model
// on the calibration text of the run, so that it does not see the text of the search or the
// held-out text. Pruned weights stay zero.
func (j Run) Healing(config, bank string) Training {
	f := Training{
		Model: j.Model, ModelDigest: j.ModelDigest, Teacher: j.Teacher, Config: config, Bank: bank, Text: j.Text, TextDigest: j.TextDigest, SeqLen: j.SeqLen, MaxWindows: j.MaxWindows,
		Part: PartCalibration, Objective: ObjectiveKL, Method: j.HealMethod, Density: j.HealDensity, Rank: j.HealRank, LearningRate: j.HealLearningRate, Support: "restricted",
		Steps: j.HealSteps, Batch: max(1, healStep/j.SeqLen), Seed: j.Seed, Numerics: j.Numerics,
	}
	f.SetDefaults()
	return f
}
