package paretopress

import (
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

// Result is what a job has made. Its paths are absolute.
type Result struct {
	ID     string // by which the commands know the run
	Folder string // has job.yaml, front.json and report.html
	Files  []File // one for each size, the smallest first
	Front  []Point
	Notes  []string // what whoever runs the files must know
}

// Point is a compressed model that no other is both smaller and better than.
type Point struct {
	ID     string
	Bytes  int64
	Bits   float64 // for a weight
	Config string  // file with the level of each matrix, which the command export takes
	// KL is the divergence from the original on held-out text, in nats a token; nil if it was not
	// measured.
	KL *objective.Mean
	// Numbers are held-out measurements of a job whose fitness is a task's or a command's.
	Numbers objective.Numbers
}

// File is a point as a file, or as a folder, that a runtime loads.
type File struct {
	Point
	Path  string
	Size  string // as the job asked for it, such as 4.5GB or Q4_K_M
	Start string // command that serves it

	Check  *report.Check  // whether it answers as the original does; nil: not checked
	Timing *report.Timing // how fast llama.cpp has run it; nil: not timed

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
