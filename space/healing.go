package space

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// CheckHealing returns the errors that a job's healing would otherwise give only after the search.
// s and target are what [Of] returns for the job. It is meant for new runs: those that began with
// such settings still end with their unhealed models.
func CheckHealing(s *search.Space, target search.Target, c model.Config, job jobs.Run) error {
	method := sparseft.Method(job.HealMethod)
	switch {
	case job.Heal == "":
		return nil
	case method == sparseft.Scales && !job.Quantizes():
		return fault.Setting("heal-method", "%s trains the scales of quantized matrices, but --space %s quantizes none; "+
			"leave the flag out", method, job.Space)
	case method == sparseft.Scales && !hasScales(s):
		return fault.Setting("heal", "none of the types %s has scales that can be trained; use --heal-method %s",
			strings.Join(job.Types, ", "), sparseft.LoRA)
	case len(job.Files()) > 0 && method != sparseft.Scales && method != sparseft.LoRA:
		return fault.Setting("heal-method", "the changes of %s can be neither merged into quantized matrices nor loaded "+
			"as an adapter; use %s or %s", method, sparseft.Scales, sparseft.LoRA)
	}
	if method != sparseft.Scales {
		if _, _, err := deltaBytes(c, job); err != nil {
			return jobs.OptionError(err)
		}
	}
	size, ok := strings.CutPrefix(job.Heal, search.TargetSize+"=")
	bytes, err := search.ParseSize(size)
	if least := leastOnFront(s, target, job); ok && err == nil && bytes < least {
		return fault.Setting("heal", "this run will have no model of at most %s, since they take at least %s; "+
			"give a larger size, or use --heal %s", size, machine.SizeText(least), jobs.HealBest)
	}
	return nil
}

// hasScales reports whether any level of a space stores its scales as 16-bit numbers, which are the
// ones that can be trained.
func hasScales(s *search.Space) bool {
	levels, err := Levels(s)
	return err != nil || slices.ContainsFunc(slices.Concat(levels...), func(l level.Level) bool {
		t, _ := l.GGML()
		return !l.Dense() && l != level.Drop && !l.FP8() && l.FourBit() == "" && t != packed.MXFP4 && t != packed.NVFP4
	})
}

// leastOnFront returns a number of bytes that no model on the front of a job stays below.
func leastOnFront(s *search.Space, target search.Target, job jobs.Run) int64 {
	if job.Target == "" || job.Space != jobs.SpaceSparsity && job.Space != jobs.SpaceDrop {
		return s.LeastBytes()
	}
	// All candidates remove the same amount, so their sizes differ by little.
	some, err := s.RandomCandidates(target, 1, 0)
	if err != nil {
		return s.LeastBytes()
	}
	return max(s.LeastBytes(), s.Bytes(some[0])/10*9)
}
