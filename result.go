package paretopress

import (
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

// Result describes what a job has produced. All paths are absolute.
type Result struct {
	ID     string   // identifies the run to [Remove] and to the commands
	Folder string   // the run directory, with job.yaml, front.json and report.html
	Files  []File   // one file for each requested size, the smallest first
	Front  []Point  // the Pareto front of size and quality
	Notes  []string // caveats for those who run the files
}

// Point is a model on the Pareto front: no other model of the run is both smaller and better.
type Point struct {
	ID     string
	Bytes  int64
	Bits   float64 // bits per weight
	Config string  // the path of a file that says how each matrix is compressed
	// KL is the KL divergence from the original model on held-out text, in nats per token. It is nil
	// if it was not measured.
	KL *objective.Mean
	// Numbers holds the held-out measurements of a job that optimizes for a task or a custom command.
	Numbers objective.Numbers
}

// File is a compressed model on disk: a GGUF file, or a directory for the other runtimes.
type File struct {
	Point
	Path  string
	Size  string // the size as the job requested it, such as 4.5GB or Q4_K_M
	Start string // a shell command that serves the model

	Check  *report.Check  // how its answers compare with the original's, or nil if not checked
	Timing *report.Timing // its speed in llama.cpp, or nil if not measured

	// SHA256 is the checksum of the file in hexadecimal. For a directory it is the checksum of what
	// sha256sum prints for its files, sorted by name, without README.md and hidden files.
	SHA256 string
	// Trial says how llama.cpp ran a GGUF file when it was written. If llama.cpp did not run it,
	// Trial.Skipped says why. Trial is nil for other formats.
	Trial *writer.Trial
}

// resultOf reads the result of a run from its folder.
func resultOf(p resolve.RunPlan, sizes map[string][]string) (Result, error) {
	r := Result{ID: p.ID, Folder: p.Folder}
	f, err := p.Result()
	if err != nil {
		return r, err
	}
	for _, point := range f.Points {
		r.Front = append(r.Front, pointOf(point.Compressed))
	}
	checks, _ := results.ReadChecks(p.Folder) // the files are there without them
	timings, _ := results.ReadTimings(p.Folder)
	r.Notes = p.Warnings(f)
	for _, file := range f.Files {
		m, err := f.Lookup(file.ID)
		if err != nil {
			return r, err
		}
		info, err := os.Stat(file.Path)
		if err != nil {
			return r, err
		}
		if !info.IsDir() { // which has its name and its card's keys beside the weights
			m.Bytes = info.Size()
		}
		out := File{
			Point: pointOf(m.Compressed), Path: file.Path, Size: file.Size,
			Start: p.Starts(f, file).Server(p.Job.Deployable),
			Check: entry(checks, m.ID), Timing: entry(timings, m.ID), Trial: p.Trial(file),
		}
		if out.SHA256, err = p.Checksum(file); err != nil {
			return r, err
		}
		if asked := sizes[file.Size]; len(asked) > 0 {
			out.Size, sizes[file.Size] = asked[0], asked[1:]
		}
		if t := out.Trial; t != nil && t.Skipped != "" && !t.Alarming() { // Warnings has the alarming ones.
			r.Notes = append(r.Notes, filepath.Base(file.Path)+": runtime "+t.String())
		}
		r.Files = append(r.Files, out)
	}
	return r, nil
}

func pointOf(c front.Compressed) Point {
	p := Point{ID: c.ID, Bytes: c.Bytes, Bits: c.Bits, Config: c.Config}
	if c.HeldOut != nil {
		p.KL, p.Numbers = &c.HeldOut.KL, c.HeldOut.Numbers
	}
	return p
}

// entry returns the value of a key, or nil.
func entry[T any](all map[string]T, key string) *T {
	if v, ok := all[key]; ok {
		return &v
	}
	return nil
}
