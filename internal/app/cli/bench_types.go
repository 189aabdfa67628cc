package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

// benchTypes measures and prints the speed of each type. ref is the model whose shapes count, or empty.
func (s *session) benchTypes(ctx context.Context, ref string, threads int) (err error) {
	threads = cmp.Or(threads, filecheck.LlamaThreads())
	c, name := filecheck.UsualModel, "a model with a billion parameters"
	var ck *model.Checkpoint
	if ref != "" {
		if ck, err = s.resolver.OpenAny(ctx, ref); err != nil {
			return err
		}
		c, name = ck.Config(), ref
	}
	t, err := s.resolver.DeviceTable(ctx, c, threads, func(device.Table) bool { return false })
	if err != nil {
		return err
	}
	if t.Busy {
		s.Say("warning %s", resolve.BusyNote)
	}
	if s.JSON {
		return s.PrintJSON(t)
	}
	var rows [][]string
	add := func(name string, bits float64, times objective.Times) {
		rows = append(rows, []string{name, fmt.Sprintf("%.2f", bits), ui.Rate(times.Decode), ui.Rate(times.Prefill)})
	}
	for _, kind := range slices.SortedFunc(maps.Keys(t.Types), func(a, b string) int { return cmp.Compare(t.Types[a].Decode, t.Types[b].Decode) }) {
		add(kind, resolve.BitsOfName(kind), speed.OfTypes(t, c, func(model.Module) string { return kind }))
	}
	if ck != nil && ck.GGUFPath() != "" {
		measured, _, err := s.resolver.Checker().TimeFile(ctx, ck, threads)
		if err != nil {
			return err
		}
		bits := filecheck.BitsOfModel(ck)
		add("the file, estimated", bits, speed.OfTypes(t, c, typesOf(ck)))
		add("the file, measured", bits, measured)
	}
	ui.Table(s.Stdout, []string{"TYPE", ">BITS/W", ">DECODE", ">PREFILL"}, rows)
	s.Printf("speeds are for %s with all weights in one quantization type, measured with %s on %s\n", name, t.Runtime, t)
	if dense := t.Cache[device.Dense]; dense > 0 {
		var parts []string
		for _, kind := range slices.SortedFunc(maps.Keys(t.Cache), func(a, b string) int { return cmp.Compare(t.Cache[a], t.Cache[b]) }) {
			parts = append(parts, fmt.Sprintf("%s %.1f", kind, t.Cache[kind]/dense))
		}
		s.Printf("relative attention time for each KV cache type: %s\n", strings.Join(parts, ", "))
	}
	return nil
}

// typesOf returns the function that names the type of a matrix in a GGUF file.
func typesOf(ck *model.Checkpoint) func(model.Module) string {
	kinds := map[string]string{}
	for _, part := range ck.Parts() {
		for _, t := range part.Tensors {
			kinds[t.Name] = t.Type.String()
		}
	}
	return func(m model.Module) string { return kinds[m.Tensor] }
}
