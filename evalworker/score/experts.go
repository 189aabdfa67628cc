package score

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/imatrix"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/workflows/payload"
)

// exportExperts writes a mixture of experts with fewer of them, as [writer.WriteExperts] does.
func exportExperts(ctx context.Context, h *host.Host, in writer.Input, report payload.Reporter) (out writer.Result, err error) {
	path, err := h.Pool.Locate(ctx, in.Model, nil)
	if err != nil {
		return out, err
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, ck.Close()) }()
	return writer.WriteExperts(ctx, ck, in, func() (map[int][]int, []string, error) { return chooseExperts(ctx, h, ck, in, report) }, report)
}

// chooseExperts returns the experts that each block keeps: those that add the most to its output,
// or an equal share of each group where a token's experts are chosen by groups.
func chooseExperts(ctx context.Context, h *host.Host, ck *model.Checkpoint, in writer.Input, report payload.Reporter) (keep map[int][]int, notes []string, err error) {
	var importance map[string][]float64
	if in.Imatrix != "" {
		importance, err = expertsByFile(ctx, h, ck, in.Imatrix)
	} else {
		importance, err = expertsByText(ctx, h, in, report)
	}
	if err != nil {
		return nil, nil, err
	}
	outputs := ck.Config().ExpertOutputs()
	keep = map[int][]int{}
	unread, unknown := 0, ""
	for _, m := range outputs {
		x := importance[m.Name]
		if x == nil { // such as a block for speculative decoding, which is not run otherwise
			unknown = cmp.Or(unknown, m.Name)
			if x, err = expertsByWeights(ck, m); err != nil {
				return nil, nil, err
			}
		}
		keep[m.Block] = nas.TopExperts(x, in.Experts, ck.Config().Experts.Groups)
		for _, e := range keep[m.Block] {
			if x[e] == 0 {
				unread++
			}
		}
	}
	if unknown != "" {
		notes = append(notes, fmt.Sprintf("No activation statistics exist for %s, so in such layers the experts with the largest weights were kept.", unknown))
	}
	if unread > 0 {
		notes = append(notes, fmt.Sprintf("No token reached %d of the %d experts that were kept. "+
			"Longer or more varied calibration data would show which are needed.", unread, in.Experts*len(outputs)))
	}
	return keep, notes, nil
}

// expertsByWeights estimates the importance of the experts in a block as if they all read the same.
func expertsByWeights(ck *model.Checkpoint, m model.Module) ([]float64, error) {
	last, err := model.Dense(ck, m.Name)
	if err != nil {
		return nil, err
	}
	ones := slices.Repeat([]float64{1}, m.Cols)
	return nas.ExpertImportance(slices.Repeat([]float32{1}, m.Count), slices.Repeat([][]float64{ones}, m.Count), last)
}

// expertsByText measures what experts add to the outputs of their blocks on a text.
func expertsByText(ctx context.Context, h *host.Host, in writer.Input, report payload.Reporter) (map[string][]float64, error) {
	o, err := openObserved(ctx, h, ImportanceInput{Model: in.Model, Text: in.Text, SeqLen: in.SeqLen, MaxWindows: in.MaxWindows, Numerics: in.Numerics}, llama.Name)
	if err != nil {
		return nil, err
	}
	defer h.Pool.Release(o.slot)
	s, ok := o.slot.Evaluator.(evaluator.Router)
	if !ok {
		return nil, fault.Job("--experts: evaluator %s does not route tokens to experts", o.slot.Key.Evaluator)
	}
	progress := payload.Progress{Total: int64(o.windows.Len()), Unit: "windows", Note: "experts"}
	found, err := s.Contributions(ctx, o.windows.Tokens, report.Count(progress))
	importance := map[string][]float64{}
	for _, x := range found {
		importance[x.Module] = x.Norms
	}
	return importance, err
}

// expertsByFile estimates the same from an importance file.
func expertsByFile(ctx context.Context, h *host.Host, ck *model.Checkpoint, name string) (map[string][]float64, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fault.Job("--importance-from: %w", err)
	}
	f, err := imatrix.Parse(data)
	if err != nil {
		return nil, fault.Job("--importance-from: %s: %w", name, err)
	}
	outputs := ck.Config().ExpertOutputs()
	found := make([][]float64, len(outputs))
	err = evaluator.Parallel(ctx, h.Options.Threads, len(outputs), func(i int) error {
		m := outputs[i]
		squares, err := f.MeanSquares(m.Tensor, m.Count, m.Cols)
		if err != nil {
			return fault.Job("--importance-from: %s does not belong to this model: %w", name, err)
		}
		if squares == nil {
			return nil
		}
		known, _ := f.Entry(m.Tensor)
		if len(known.Counts) != m.Count {
			return fault.Job("--importance-from: %s does not say how many tokens reached each expert "+
				"(llama.cpp's older format lacks this): give an importance matrix in GGUF format, or --text", name)
		}
		last, err := model.Dense(ck, m.Name)
		if err != nil {
			return err
		}
		if found[i], err = nas.ExpertImportance(known.Counts, squares, last); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		return nil
	})
	importance := map[string][]float64{}
	for i, x := range found {
		if x != nil {
			importance[outputs[i].Name] = x
		}
	}
	if err == nil && len(importance) == 0 {
		err = fault.Job("--importance-from: %s has no entry for %s: it belongs to another model", name, outputs[0].Tensor)
	}
	return importance, err
}
