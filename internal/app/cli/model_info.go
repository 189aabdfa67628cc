package cli

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
)

// modelReport is the result of model info. Numbers that the files do not say are 0.
type modelReport struct {
	Architecture string         `json:"architecture"`
	Parameters   int64          `json:"parameters"`
	Bytes        int64          `json:"bytes"` // of the files
	Layers       int            `json:"layers"`
	Hidden       int            `json:"hidden"`
	FFN          int            `json:"ffn"`
	Heads        int            `json:"heads"`
	KVHeads      int            `json:"kv_heads"`
	Experts      int            `json:"experts,omitempty"`      // in each block that has a mixture
	ExpertsUsed  int            `json:"experts_used,omitempty"` // by a token in such a block
	Vocabulary   int            `json:"vocabulary"`
	TiedHead     bool           `json:"tied_head"`
	Digest       string         `json:"digest"`
	Matrices     []matrixReport `json:"matrices"`
	Memory       *memoryReport  `json:"memory,omitempty"` // with --context
}

// matrixReport describes a unit that a file of levels can name.
type matrixReport struct {
	Unit  string `json:"unit"`
	Rows  int    `json:"rows"` // of each matrix
	Cols  int    `json:"cols"`
	Count int    `json:"count"` // matrices in the unit: experts, else 1
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
}

func (s *session) modelInfoCommand() *cobra.Command {
	var o memoryOptions
	cmd := &cobra.Command{
		Use: "info MODEL", Short: "Show a model's architecture, matrices and memory requirements", Args: exactArgs(1, "a model"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.context == "" && anyChanged(cmd.Flags(), "cache-keys", "cache-values", "ubatch-size", "measure") {
				return fault.BadSetting("context", "a context length is required to estimate memory, such as 8192 or 32k")
			}
			if o.batch < 1 {
				return fault.BadSetting("ubatch-size", "%d, want at least 1", o.batch)
			}
			if o.batch == usualBatch { // which needs no flag
				o.batch = 0
			}
			return s.modelInfo(cmd.Context(), args[0], o)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.context, "context", "", "estimate llama.cpp's memory use at this context length in `tokens`, such as 32k")
	f.StringVar(&o.keys, "cache-keys", "f16", "quantization `type` of the keys in the KV cache (llama.cpp's -ctk): "+llamaCaches)
	f.StringVar(&o.values, "cache-values", "f16", "quantization `type` of the values in the KV cache (llama.cpp's -ctv)")
	f.IntVar(&o.batch, "ubatch-size", usualBatch, "number of prompt tokens that llama.cpp processes at once (its -ub)")
	f.BoolVar(&o.measure, "measure", false, "also load the model in llama.cpp and report the memory that it allocates")
	s.llamaFlag(f)
	return cmd
}

func (s *session) modelInfo(ctx context.Context, ref string, o memoryOptions) error {
	ck, err := s.resolver.OpenAny(ctx, ref)
	if err != nil {
		return err
	}
	digest, err := ck.Digest()
	if err != nil {
		return err
	}
	c := ck.Config()
	r := modelReport{Architecture: c.Arch, Parameters: c.Parameters(), Bytes: ck.FileBytes(), Layers: c.Layers, Hidden: c.Hidden,
		FFN: c.FFN, Heads: c.Heads, KVHeads: c.KVHeads, Experts: c.Experts.Count, ExpertsUsed: c.Experts.Used, Vocabulary: c.Vocab, TiedHead: c.TieEmbeddings, Digest: digest}
	if r.Matrices, err = matricesOf(ck); err != nil {
		return err
	}
	if r.Memory, err = s.memory(ctx, ck, o); err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(r)
	}
	s.Printf("architecture  %s\nparameters    %d\nbytes         %d\nlayers        %d\n", r.Architecture, r.Parameters, r.Bytes, r.Layers)
	if r.Hidden > 0 { // as the metadata of every file of llama.cpp's converter say
		s.Printf("hidden        %d, FFN %d, %d heads, %d key-value heads\n", r.Hidden, r.FFN, r.Heads, r.KVHeads)
	}
	if r.Experts > 0 {
		s.Printf("experts       %d per layer, %d active per token\n", r.Experts, r.ExpertsUsed)
	}
	s.Printf("vocabulary    %d (head tied to the embeddings: %t)\ndigest        %s\n\n", r.Vocabulary, r.TiedHead, r.Digest)
	s.printMatrices(r.Matrices)
	s.printMemory(r.Memory, ref)
	if !evaluator.InEngine(c) {
		s.Printf("\nThe built-in engine does not support this model, so run and eval need llama.cpp's libraries. " +
			"export --config can quantize it without them.\n")
	}
	return nil
}

// matricesOf lists the matrices of a model.
func matricesOf(ck *model.Checkpoint) ([]matrixReport, error) {
	var list []matrixReport
	for _, m := range ck.Config().Matrices() {
		t, err := ck.Tensor(m.Name)
		if err != nil {
			return nil, err
		}
		list = append(list, matrixReport{Unit: m.Name, Rows: m.Rows / m.Count, Cols: m.Cols, Count: m.Count, Type: t.Type, Bytes: t.Bytes()})
	}
	return list, nil
}

// inBlock matches the number of a block in the name of a unit.
var inBlock = regexp.MustCompile(`\.\d+\.`)

// printMatrices prints one row for matrices that are alike in all blocks. Matrices of the same name
// but another type get the rows directly below it.
func (s *session) printMatrices(list []matrixReport) {
	type kind struct {
		matrixReport
		units int
	}
	var kinds []kind
	for _, m := range list {
		m.Unit = inBlock.ReplaceAllString(m.Unit, ".*.")
		bytes := m.Bytes
		m.Bytes = 0
		at := slices.IndexFunc(kinds, func(k kind) bool { k.Bytes = 0; return k.matrixReport == m })
		if at < 0 {
			at = len(kinds)
			for i, k := range kinds {
				if k.Unit == m.Unit {
					at = i + 1
				}
			}
			kinds = slices.Insert(kinds, at, kind{matrixReport: m})
		}
		kinds[at].units++
		kinds[at].Bytes += bytes
	}
	var rows [][]string
	for _, k := range kinds {
		shape := fmt.Sprintf("%d x %d", k.Rows, k.Cols)
		if k.Count > 1 {
			shape = fmt.Sprintf("%d of %s", k.Count, shape)
		}
		rows = append(rows, []string{k.Unit, fmt.Sprint(k.units), shape, k.Type, ui.Megabytes(k.Bytes)})
	}
	ui.Table(s.Stdout, []string{"unit", ">units", ">weights", "type", ">size"}, rows)
}
