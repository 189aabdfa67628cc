package results

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
)

// ReadPage returns what reports show of a run that has a front.json, from its folder alone.
func ReadPage(folder string) (report.Run, error) {
	front, err := front.Read(folder)
	if err != nil {
		return report.Run{}, err
	}
	r, err := openWithBaselines(folder)
	if err != nil {
		return report.Run{}, err
	}
	return page(r, front)
}

// WriteFrontCSV writes the models of a run's front, with the baselines and the original, as
// [report.WriteCSV] does. Points without scores on held-out text have those of the search.
func WriteFrontCSV(w io.Writer, folder string, result front.Front) error {
	r, err := openWithBaselines(folder)
	if err != nil {
		return err
	}
	run, err := frontPage(r, result, true)
	if err != nil {
		return err
	}
	return report.WriteCSV(w, []report.Run{run})
}

// openWithBaselines opens a run with the levels that only its baselines have.
func openWithBaselines(folder string) (*rundir.Run, error) {
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		return nil, err
	}
	if _, err := ReadFinal(r, jobdir.Final); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return r, nil
}

// PlanOf returns the plan that an evolutionary search began with, and nil for other searches and
// those of earlier versions.
func PlanOf(r *rundir.Run) *search.Plan {
	plan := new(search.Plan)
	if durable.ReadJSON(filepath.Join(r.Folder, jobdir.Schedule), plan) != nil {
		return nil
	}
	return plan
}

// ReportPath returns the path of the HTML report that every run writes into its folder.
func ReportPath(folder string) string { return filepath.Join(folder, jobdir.Report) }

// writeHTML writes the HTML report of a run with the given front.
func writeHTML(r *rundir.Run, front front.Front) error {
	p, err := page(r, front)
	if err != nil {
		return err
	}
	return writePage(r.Folder, p)
}

// writePage writes the HTML report into a run folder.
func writePage(folder string, p report.Run) error {
	var b bytes.Buffer
	if err := report.WriteHTML(&b, []report.Run{p}); err != nil {
		return err
	}
	return durable.Write(ReportPath(folder), b.Bytes())
}

// frontPage returns the part of a page that says which run it is of and what the run found. all
// includes the points that have no scores on held-out text even if others have.
func frontPage(r *rundir.Run, front front.Front, all bool) (report.Run, error) {
	out := report.Run{Model: r.Job.ModelName(), Target: r.Job.Target, Method: front.Method, Seed: front.Seed, Tokens: front.Tokens,
		Partial: front.Partial, DenseBytes: front.DenseBytes, Quantized: r.Job.Quantizes(), Sparse: r.Space.Kind == search.Sparsity, DenseName: r.Job.DenseName()}
	if plan := PlanOf(r); plan != nil {
		out.Variant = !plan.Published
	}
	if out.Fitness = front.Fitness; front.Dense != nil {
		out.Original, out.OriginalNumbers = &front.Dense.Scores, front.Dense.Numbers
	}
	id, err := jobs.ReadID(r.Folder)
	if out.ID = id; errors.Is(err, fs.ErrNotExist) { // the folder names the run as well
		out.ID, err = r.Folder, nil
	}
	if err == nil {
		out.Models, err = resultModels(r, front, all)
	}
	return out, err
}

// page returns what reports show of the run. The config files of the front must exist.
func page(r *rundir.Run, front front.Front) (report.Run, error) {
	out, err := frontPage(r, front, false)
	if err != nil {
		return out, err
	}
	out.Units, out.Inputs = resultUnits(r), dependencies(r)
	out.Vocabulary = vocabularyParagraph(r.Folder, r.Job)
	if r.Job.Deployable == jobs.DeployableMLX {
		out.PresetsOf = "MLX"
	}
	if front.Original != nil {
		out.DenseSpeed = 1e9 / float64(front.Original.Decode)
	}
	if r.Clock != nil && r.Job.OnDevice() {
		out.Device = r.Clock.Device.Device
	}
	out.Export, out.Starts = exportCommand(r.Job, out.ID), starts(front)
	if best, ok := front.Best(); ok {
		out.Best = best.ID
	}
	checks, _ := ReadChecks(r.Folder) // a damaged check must not cost the run its report
	timings, _ := ReadTimings(r.Folder)
	for _, f := range front.Files {
		file := report.File{Path: f.Path, ID: f.ID}
		if t, ok := timings[f.ID]; ok {
			file.Timing = &t
		}
		if c, ok := checks[f.ID]; ok {
			file.Check = &c
		}
		out.Files = append(out.Files, file)
	}
	if out.Command, err = r.Job.CommandLine(); err != nil {
		return out, err
	}
	out.Trials, err = trials(r)
	return out, err
}

// exportCommand returns the command that exports POINT of a run.
func exportCommand(job jobs.Run, id string) string {
	options, suffix := "", job.Runtime().Suffix
	if job.Deployable == "" {
		if suffix = ".gguf"; job.Quantizes() { // llama.cpp has no such levels
			options = " --simulated"
		}
	}
	out := strings.TrimSuffix(job.ModelName(), ".gguf") + "-POINT" + suffix
	return fmt.Sprintf("paretopress export %s POINT%s --out %s", jobs.ShellWord(id), options, jobs.ShellWord(out))
}

// resultUnits returns the units with their levels.
func resultUnits(r *rundir.Run) []report.Unit {
	var costs [][]float64
	if r.Costs != nil {
		costs = r.Costs.Costs()
	}
	units := make([]report.Unit, len(r.Space.Units))
	for u, unit := range r.Space.Units {
		units[u].Name = unit.Name
		for i, l := range unit.Levels {
			level := report.Level{Name: l.Name}
			switch {
			case unit.Params == 0: // a sub-block around other units
				level.Kept = 1 - float64(min(i, 1))
			case r.Job.Quantizes():
				level.Kept = 8 * float64(l.Bytes) / float64(unit.Params)
			case r.Space.Kind == search.Sparsity:
				level.Kept = 1 - float64(l.Cost)/float64(unit.Params)
			default:
				level.Kept = float64(l.Bytes) / float64(unit.Levels[0].Bytes)
			}
			if costs != nil && i < len(costs[u]) {
				level.Cost = &costs[u][i]
			}
			units[u].Levels = append(units[u].Levels, level)
		}
	}
	return units
}

// resultModels returns the points, the healed points and the baselines that have scores. Points
// have those of the search if none has others or, with all, if they have no others.
func resultModels(r *rundir.Run, result front.Front, all bool) ([]report.Model, error) {
	out := []report.Model{}
	add := func(c front.Compressed, scores *front.Measured, m report.Model) error {
		if scores == nil {
			return nil
		}
		var err error
		m.ID, m.Bytes, m.Bits, m.Scores, m.PerToken = c.ID, c.Bytes, c.Bits, scores.Scores, scores.PerToken
		if m.Numbers = scores.Numbers; c.Decode > 0 {
			m.Speed = 1e9 / float64(c.Decode)
		}
		m.Answer, m.Closeness = m.Kinds == nil && result.Chosen(c.ID), objective.Closeness(scores.KL.Value)
		if m.Kinds == nil && !m.Searched {
			m.Worth = result.Worth(c.Bytes, scores, m.Uniform)
		}
		if m.Levels, err = levelsOf(r, c.Config); err != nil {
			return err
		}
		if r.Space.Kind == search.Sparsity {
			m.Sparsity = float64(r.Space.Cost(m.Levels)) / float64(r.Space.Params())
		}
		out = append(out, m)
		return nil
	}
	searched := !slices.ContainsFunc(result.Points, func(p front.Point) bool { return p.HeldOut != nil })
	for _, p := range result.Points {
		m, scores := report.Model{Searched: searched || all && p.HeldOut == nil}, p.HeldOut
		if m.Searched {
			scores = p.Search
		}
		if p.Uniform != nil {
			m.Uniform = p.Uniform.ID
		}
		if err := add(p.Compressed, scores, m); err != nil {
			return nil, err
		}
	}
	for _, h := range result.Healed {
		c := front.Compressed{ID: h.ID, Config: h.Config, Bits: h.Bits}
		c.Bytes = h.Bytes
		if err := add(c, h.HeldOut, report.Model{Parent: h.Parent}); err != nil {
			return nil, err
		}
	}
	for _, b := range result.Baselines {
		if err := add(b.Compressed, b.HeldOut, report.Model{Kinds: b.Kinds, Presets: b.Presets()}); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// levelsOf returns the level of each unit in a config file below the run folder, -1 for units that
// it leaves out since their sub-block is dropped.
func levelsOf(r *rundir.Run, config string) ([]int, error) {
	data, err := durable.ReadFile(filepath.Join(r.Folder, filepath.FromSlash(config)))
	if err != nil {
		return nil, err
	}
	named := map[string]string{}
	for line := range strings.Lines(string(data)) {
		name, level, _ := strings.Cut(strings.TrimSpace(line), ": ")
		named[name] = level
	}
	out := make([]int, len(r.Space.Units))
	for u, unit := range r.Space.Units {
		name, listed := named[unit.Parts()[0]]
		out[u] = -1
		for _, part := range unit.Parts() {
			out[u] = max(out[u], unit.Level(named[part]))
		}
		switch {
		case out[u] >= 0:
		case len(r.Space.Units[0].Owners) > 0: // Other units have narrowed or dropped all of its parts.
			out[u] = 0
		case listed:
			return nil, fmt.Errorf("evalworker: %s has level %s for %s, which the space lacks", config, name, unit.Name)
		case unit.Params == 0: // a sub-block that is kept is not listed
			out[u] = 0
		}
	}
	return out, nil
}

// trials returns the evaluations of the search.
func trials(r *rundir.Run) ([]report.Trial, error) {
	f, err := os.Open(filepath.Join(r.Folder, jobdir.Evaluations))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	list := []report.Trial{}
	var spent int64
	for d := json.NewDecoder(bufio.NewReader(f)); d.More(); {
		var e Evaluation
		if err := d.Decode(&e); err != nil {
			return nil, fmt.Errorf("evalworker: %s: %w", f.Name(), err)
		}
		spent += int64(len(e.Windows) * r.Prepared.SeqLen)
		list = append(list, report.Trial{Step: e.Step, ID: front.PointID(e.Levels), Bytes: e.Bytes, Bits: e.Bits, Spent: spent, Scores: e.Scores, Numbers: &e.Numbers})
	}
	return list, nil
}

// dependencies returns what the results depend on beside the job.
func dependencies(r *rundir.Run) [][2]string {
	p := r.Prepared
	list := [][2]string{{"model", p.Model}, {"text", p.Text}}
	for _, x := range [][2]string{{"teacher", p.Teacher}, {"held-out text", p.HeldOutText}} {
		if x[1] != "" {
			list = append(list, x)
		}
	}
	if plan := PlanOf(r); plan != nil {
		list = append(list, [2]string{"search", plan.String()})
	}
	if p.Bank != nil {
		list = append(list, [2]string{"operators", p.Bank.Operators})
	}
	return append(list, [2]string{"numerics", p.Numerics})
}

// starts describes the commands that start the file of a run within its memory, the one for the
// context of the job first.
func starts(f front.Front) (list []report.Start) {
	best, ok := f.Best()
	if !ok || f.Start(jobs.Cache{}) == "" {
		return nil
	}
	add := func(what string, c jobs.PricedCache) {
		about := fmt.Sprintf("%s %d tokens of context", what, c.Context)
		if best.HeldOut != nil {
			about += fmt.Sprintf(", KL %.4f", best.HeldOut.KL.Value+c.KL)
		}
		list = append(list, report.Start{About: about, Command: f.Start(c.Cache)})
	}
	add(fmt.Sprintf("In %.2f GB of memory, with", float64(f.Shares.Memory)/1e9), f.Shares.PricedCache)
	for _, c := range f.Shares.Others {
		if c.Cache != f.Shares.Cache {
			add("In the same memory, with up to", c)
		}
	}
	return list
}
