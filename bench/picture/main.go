// Command picture draws the README's plot of file size against KL divergence. It reads a comparison
// that eval --json printed. A file named after a llama.cpp preset is labeled as that preset, and any
// other file as one of paretopress's.
//
//	paretopress eval ours.gguf Q4_K_M.gguf --teacher bf16.gguf --text mix.txt --json > files.json
//	go run ./bench/picture -title SmolLM3-3B < files.json > docs/front.svg
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/compare"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

func main() {
	log.SetFlags(0)
	title := flag.String("title", "", "name of the model")
	flag.Parse()
	if err := draw(os.Stdout, *title, os.Stdin); err != nil {
		log.Fatalf("picture: %v", err)
	}
}

func draw(svg io.Writer, title string, comparison io.Reader) error {
	var result compare.Result
	if err := json.NewDecoder(comparison).Decode(&result); err != nil {
		return err
	}
	if len(result.Files) == 0 {
		return errors.New("the input is not a comparison of several files")
	}
	run := report.Run{Model: title}
	for _, f := range result.Files {
		if f.KL == nil || f.KL.Interval == nil {
			return fmt.Errorf("%s has no KL divergence with a standard error", f.Name)
		}
		m := report.Model{Bytes: f.Bytes}
		m.KL = objective.Mean{Value: f.KL.Value, Error: f.KL.StdErr}
		if preset := strings.TrimSuffix(f.Name, ".gguf"); export.IsPreset(preset) {
			m.Kinds, m.Presets = []string{preset}, []string{preset}
		}
		run.Models = append(run.Models, m)
	}
	slices.SortFunc(run.Models, func(a, b report.Model) int { return cmp.Compare(a.Bytes, b.Bytes) })
	return report.WriteFront(svg, "svg", []report.Run{run})
}
