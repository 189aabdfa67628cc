package inputs

import (
	"cmp"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// CalibrationVersion identifies the way in which Hessians are collected: from inputs of the dense
// model in all blocks, so that blocks do not depend on one another. EvoPress's pruning also uses
// dense inputs; its quantization calibrates each block on the output of the quantized blocks before
// it.
const CalibrationVersion = "dense/1"

// Plan returns the run that an open job makes in a folder, before anything is written there, and
// the levels that may come from its bank, by module. whole says that all of them are built first.
// Scales to fold in are in it only if they are known: see [Opened.ChooseFold]. Plan removes the
// calibration windows that the run does not need from o.Split.
func (o *Opened) Plan(folder string, whole bool) (r *rundir.Run, need map[string][]level.Level, err error) {
	ck := o.Slot.Checkpoint
	before, err := rundir.ReadPrepared(folder)
	if err != nil {
		return nil, nil, err
	}
	s, target := o.Searched.Space, o.Searched.Target
	if s == nil {
		if s, target, err = spaceOfRun(ck, o.Job, cmp.Or(before, new(rundir.Prepared)).Space); err != nil {
			return nil, nil, err
		}
	}
	if before != nil {
		s = withStoredHeader(s, folder)
	}
	if r, err = rundir.New(folder, o.Job, s); err != nil {
		return nil, nil, err
	}
	experts := ExpertsVersion(o.Job, ck.Config())
	if before != nil {
		experts = before.Experts
	}
	need, all := space.InBank(s, r.Levels, o.Job)
	hasBank := len(need) > 0 || o.Job.NeedsCosts() // whose costs lie in the bank
	if hasBank {
		o.limitCalibration(experts)
	}
	p := o.Pins(s)
	asked, err := search.ParseTarget(o.Job.Target)
	if err != nil {
		return nil, nil, fault.Mark(fault.ErrJob, err)
	}
	if target != asked {
		p.Target = target.String()
	}
	if hasBank {
		var middle [][]byte
		if levels := builder.PrecedingLevels(o.Job, need, ck.Config()); levels != nil {
			middle = append(middle, builder.DescribeLevels(levels, ck.Config()))
		}
		edition := min(level.EditionFor(all), Edition(o.Job, ck.Config()))
		if before != nil {
			edition = before.Edition()
		}
		if p.Experts = experts; experts != "" {
			middle = append(middle, []byte(p.Experts))
		}
		p.Bank = o.BankHeader(edition, all, middle...)
		imports, err := bank.PinImports(o.Job.Bank, o.Job.Imports)
		if err != nil {
			return nil, nil, fault.Job("--import: %w", err)
		}
		p.Bank.Imports = strings.Join(imports, " ")
		if o.Job.Rotate {
			p.Bank.Rotation, _ = ck.Config().RotationBlock() // without one there is no space
		}
		if before != nil && before.Bank != nil {
			p.Bank.Fold = before.Bank.Fold
		} else if fold, known := o.knownFold(); known && o.folds(r) {
			p.Bank.Fold = fold
		}
	}
	if !whole {
		p.Prices = price.VersionOf(before, r, !ck.Config().Listed())
	}
	p.AsLlamaCpp = o.Job.Fold != "" && p.Prices == price.SamplesVersion
	if p.OnDemand() {
		p.Blocks = ck.Config().Layers
	}
	r.Prepared = p
	return r, need, nil
}

// Pins returns what a run of the job over a space is pinned to, without target and bank.
func (o *Opened) Pins(s *search.Space) rundir.Prepared {
	key, c := o.Slot.Key, o.Slot.Checkpoint.Config()
	p := rundir.Prepared{
		Model: key.Digest, Teacher: key.TeacherDigest, Text: o.Text.Digest, HeldOutText: o.HeldOut.Digest, SeqLen: o.Job.SeqLen, Numerics: o.Job.Numerics, Evaluator: cmp.Or(o.by, o.Slot.Computes()),
		Calibration: o.Split.Calibration.Numbers, Search: o.Split.Search.Numbers, HeldOut: o.Split.HeldOut.Numbers, Reading: o.Text.Reading,
		Space: s.Digest(), DenseBytes: level.DenseBytes * c.Parameters(), Vocab: c.Vocab,
		Answers: o.Split.Calibration.Answers(),
	}
	for _, in := range o.Job.Inputs() {
		if in.Kind == jobs.FileInput {
			*p.Digests()[in.Key] = fileDigest(in.Key, o.Files[in.Copy])
		}
	}
	switch {
	case o.domains != nil:
		p.Domains = o.domains
	case o.Job.HeldOutText != "":
		p.Domains = o.HeldOut.Domains(o.Split.HeldOut)
	default:
		p.Domains = o.Text.Domains(o.Split.HeldOut)
	}
	return p
}

// BankHeader returns the header of the bank for some levels of an edition. through describes the
// levels that calibration runs the text through, if it is not the dense model. An importance file
// stands for text and calibration.
func (o *Opened) BankHeader(e level.Edition, levels []level.Level, through ...[]byte) *bank.Header {
	if o.Imatrix != nil {
		return &bank.Header{Model: o.Slot.Key.Digest, Calibration: durable.Digest([]byte(ImatrixVersion), o.Imatrix), Operators: level.VersionsIn(e, levels)}
	}
	calibration := append([][]byte{[]byte(CalibrationVersion + " " + rundir.Prepared{Numerics: o.Job.Numerics, Evaluator: cmp.Or(o.by, o.Slot.CalibratedBy())}.ComputedBy()), o.Split.Calibration.Encode()}, through...)
	return &bank.Header{Model: o.Slot.Key.Digest, Calibration: durable.Digest(calibration...), Operators: level.VersionsIn(e, levels)}
}
