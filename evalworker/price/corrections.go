package price

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Below tightBits bits a weight, matrices that are rounded together do more harm than each alone,
// and not all alike. There the mix that the prices pick is scored, and again with all matrices of a
// role, or of some neighbouring blocks, dense: what that changes corrects the prices. On
// SmolLM2-135M at 2.6 bits this and the second scored level brought mixes from 9 % more KL
// divergence than by gradients to 1.4 %.
const (
	tightBits      = 3
	blocksTogether = 3
)

// Mixes are scored with levels that need no calibration, which take no time to build. That says
// nothing where calibration makes them much better, as for GPT-2's embeddings, whose error it
// divides by 200, nor of a mix that has nothing in common with the model any more.
const (
	muchWorse = 50 // errors of outputs without calibration, relative to those with it; commonly up to 30
	ruined    = 3  // KL divergence of a mix, nats
)

// factorLevel is the name under which a bank has the factor that corrects the prices of a module.
const factorLevel = "factor"

// tightTarget returns the smallest target of a run of [singlesVersion] if it leaves less than
// [tightBits] bits a weight, else nil.
func tightTarget(r *rundir.Run) (tight *search.Target) {
	if !bySingles(r) || r.Job.Memory != "" { // whose target follows from the prices
		return nil
	}
	least := float64(tightBits)
	for _, t := range r.Targets() {
		some, err := r.Space.RandomCandidates(t, 1, 0)
		if err != nil { // the search says so
			continue
		}
		if bits := r.Space.BitsPerWeight(some[0]); bits < least {
			tight, least = &t, bits
		}
	}
	return tight
}

// correctionsText returns the key under which a bank keeps the factors for a target.
func correctionsText(r *rundir.Run, text Text, t search.Target) string {
	return durable.Digest([]byte("factors/2 " + text.Digest + " " + r.Prepared.Space + " " + t.String()))[:16]
}

// correction returns by what the score of a module is to be multiplied for a target.
func correction(r *rundir.Run, b *bank.Bank, text Text, t search.Target, module string) (float64, error) {
	costs, err := b.Costs(correctionsText(r, text, t), module)
	if c, ok := costs[factorLevel]; ok {
		return c.KL, err
	}
	return 1, err
}

// uncorrected returns the target for which the run needs corrections that a bank lacks, nil if
// there is none.
func uncorrected(r *rundir.Run, b *bank.Bank, text Text) (*search.Target, error) {
	t := tightTarget(r)
	if t == nil {
		return nil, nil
	}
	last := r.Space.Units[len(r.Space.Units)-1].Parts()
	costs, err := b.Costs(correctionsText(r, text, *t), last[len(last)-1])
	if len(costs) > 0 {
		t = nil
	}
	return t, err
}

// correct measures by which factors the scores of single matrices misjudge them, and puts these
// into the bank.
func (c *costMeasurer) correct(ctx context.Context, text Text) error {
	target, err := uncorrected(c.run, c.bank, text)
	if target == nil || err != nil {
		return err
	}
	c.progress.Note = "scoring whole configurations"
	c.report(c.progress)
	table, err := singlePrices(c.run, c.bank, text, false)
	if err != nil {
		return err
	}
	costs := table.Costs()
	pick, err := c.run.Space.CheapestAt(*target, costs)
	if err != nil {
		return err
	}
	var own []float64
	var places []search.Place
	levels := level.Assignment{}
	groups := map[string][]int{}
	priced := pricings(c.run)
	for u, unit := range c.run.Space.Units {
		parts := unit.Parts()
		block := c.run.BlockOf(parts[0])
		places = append(places, search.Place{Role: roleOf(parts[0]), Block: block})
		unlike, err := c.needsCalibration(priced, parts)
		if err != nil {
			return err
		}
		if unlike || costs[u][pick[u]] >= prohibitive { // nobody knows what it does
			own = append(own, 0)
			continue
		}
		own = append(own, costs[u][pick[u]])
		for _, module := range parts {
			levels[module] = c.run.Levels[u][pick[u]].Plain()
		}
		for _, group := range []string{"role " + places[u].Role, fmt.Sprintf("blocks %03d", block/blocksTogether)} {
			groups[group] = append(groups[group], u)
		}
	}
	names := slices.Sorted(maps.Keys(groups))
	mixes := []level.Assignment{levels}
	var members [][]int
	for _, name := range names {
		rest := maps.Clone(levels)
		for _, u := range groups[name] {
			for _, module := range c.run.Space.Units[u].Parts() {
				delete(rest, module)
			}
		}
		mixes, members = append(mixes, rest), append(members, groups[name])
	}
	variants, err := c.slot.Variants(mixes, c.bank)
	if err != nil {
		return err
	}
	windows := text.Tokens[:1]
	teacher, err := c.slot.Teach(ctx, windows, nil, func(int) { c.report(c.progress) })
	if err != nil {
		return err
	}
	outcomes, err := c.slot.Score(ctx, windows, teacher, variants, func(int) { c.report(c.progress) })
	if err != nil {
		return err
	}
	factors := slices.Repeat([]float64{1}, len(own))
	if whole := outcomes[0]; whole.Err == nil && whole.Windows[0].KL > 0 && whole.Windows[0].KL < ruined*float64(whole.Windows[0].Tokens) {
		var known [][]int
		var left []float64
		for i, o := range outcomes[1:] {
			if o.Err == nil {
				known, left = append(known, members[i]), append(left, o.Windows[0].KL/whole.Windows[0].KL)
			}
		}
		factors = search.Factors(own, places, known, left)
	}
	for u, unit := range c.run.Space.Units {
		for _, module := range unit.Parts() {
			if err := c.bank.PutCosts(correctionsText(c.run, text, *target), module, map[string]bank.Cost{factorLevel: {KL: factors[u]}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// needsCalibration reports whether levels without calibration say nothing of those that some
// modules get.
func (c *costMeasurer) needsCalibration(priced map[string]pricing, modules []string) (bool, error) {
	for _, module := range modules {
		p := priced[module]
		if p.base.Dense() {
			continue
		}
		errors, err := c.bank.Costs(errorsText(c.run), module)
		if err != nil || errors[p.base.Plain().String()].Error > muchWorse*errors[p.base.String()].Error {
			return true, err
		}
	}
	return false, nil
}

// roleOf returns the name of a module without its block, by which modules of different blocks are
// alike.
func roleOf(module string) string {
	if _, ok := model.BlockOf(module); !ok {
		return module
	}
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, module)
}
