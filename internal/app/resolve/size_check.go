package resolve

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// SizeCheck is what a job and its model say before any work.
type SizeCheck struct {
	Remarks   []string // for the user, each with a word of its own before it
	Pointless error    // why the run can bring nothing; nil: it can
	Files     int64    // bytes of all files that the run will write
	Largest   int64    // bytes of the largest of them, at most
}

// CheckSizes looks at the sizes of a model and of what a job makes of it.
func CheckSizes(job jobs.Run, ck *model.Checkpoint, searched *search.Space) (on SizeCheck) {
	if filecheck.Quantized(ck) && job.Teacher == "" { // what was lost is lost
		defer func() {
			on.Note("note    the model is already quantized, to %.1f bits per weight, "+
				"so KL divergence is measured against a quantized model; start from the 16-bit original if you can", filecheck.BitsOfModel(ck))
		}()
	}
	on.NoteKept(ck.Config(), searched, filecheck.Quantized(ck))
	if kept := space.Undivided(searched, job); kept.Matrices > 0 {
		on.Note("note    %d matrices (%s) stay in 16 bits, because their row length is not a multiple of any group size in --types", kept.Matrices, ui.Megabytes(kept.Bytes))
	}
	if c := ck.Config(); c.Listed() && job.Deployable == "" {
		on.Note("note    no file format for %s can store the levels of --space %s, "+
			"so this run only measures them; use --size to get a GGUF file", c.Family(), job.Space)
	}
	if ck.Pictures() && job.Deployable == jobs.DeployableGGUF {
		on.Note("note    the model's vision encoder is left out; llama.cpp loads it from an mmproj file, " +
			"which convert_hf_to_gguf.py --mmproj writes")
	}
	if job.Deployable == jobs.DeployableGGUF {
		for _, note := range ck.GGUFTokenizerNotes() {
			on.Note("warning %s", note)
		}
	}
	on.noteVocabulary(job, ck)
	largest := searched.Bytes(make(search.Candidate, len(searched.Units)))
	if job.Memory != "" {
		on.Files = largest
		on.fitMemory(job, ck)
		return on
	}
	whole, sizes := exportedBytes(job, ck), job.Files()
	for _, f := range sizes {
		size, err := search.ParseSize(f.Size)
		if err != nil { // bits a weight, which are checked
			t, _ := search.ParseTarget(job.Target)
			size = int64(t.Value * float64(ck.Config().Parameters()) / 8)
		} else if whole > size && largest < size-size/20 {
			on.Note("note    the largest configuration that --types allows takes %s, less than the requested %s", ui.Megabytes(largest), ui.Megabytes(size))
		}
		on.Files += min(size, largest)
		on.Largest = max(on.Largest, min(size, largest))
	}
	on.fit(job, sizes, whole)
	return on
}

// exportedBytes returns the size that a model takes as it is, or that export gives it in the job's
// format if that is larger. Export stores the weights of a quantized checkpoint in 16 bits.
func exportedBytes(job jobs.Run, ck *model.Checkpoint) int64 {
	if ck.Quantization() == "" || ck.GGUFPath() != "" {
		return ck.FileBytes()
	}
	bytes := 2 * ck.Config().Parameters()
	if sizes, err := export.GGUFBytes(ck, nil, export.GGUFOptions{}); err == nil && job.Deployable == jobs.DeployableGGUF {
		bytes = sizes.Fixed
		for _, unit := range sizes.Units() {
			bytes += sizes.Assigned(unit)
		}
	}
	return max(bytes, ck.FileBytes())
}

// Note adds a remark.
func (l *SizeCheck) Note(format string, args ...any) {
	l.Remarks = append(l.Remarks, fmt.Sprintf(format, args...))
}

// fit says which sizes have room for a model as it is, which takes whole bytes. Where all have,
// there is nothing to compress.
func (l *SizeCheck) fit(job jobs.Run, sizes []jobs.File, whole int64) {
	room := 0
	for _, f := range sizes {
		if size, err := search.ParseSize(f.Size); err == nil && whole <= size {
			l.Note("fits    the model takes %s and already fits into %s uncompressed", ui.Megabytes(whole), f.Size)
			room++
		}
	}
	if room > 0 && room == len(sizes) && job.Speed == 0 { // which fewer bits may give
		l.Pointless = errPointless
	}
}

// fitMemory says so where the memory that a job gives has room for the model as it is. Errors are
// left to the run.
func (l *SizeCheck) fitMemory(job jobs.Run, ck *model.Checkpoint) {
	memory, err := search.ParseSize(job.Memory)
	if err != nil || job.Deployable != jobs.DeployableGGUF {
		return
	}
	l.Largest = min(l.Files, memory)
	whole, err := price.MemoryAt(ck, &jobs.Cache{Context: job.ContextTokens(ck.Config().MaxPositions), Keys: "f16", Values: "f16"})
	if err == nil && whole.Total() <= memory && job.Speed == 0 {
		l.Note("fits    the model takes %s of memory with an f16 KV cache and already fits into %s uncompressed", ui.Megabytes(whole.Total()), job.Memory)
		l.Pointless = errPointless
	}
}

// errPointless ends a run that would make a model worse for nothing.
var errPointless = fault.Usage("the model already fits, so there is nothing to compress: " +
	"use paretopress export to write the model " +
	"unchanged, or --force to quantize it anyway to the largest type in --types")

// bitsOf returns the bits that a weight has in a file.
func bitsOf(bytes, weights int64) float64 { return 8 * float64(bytes) / float64(max(1, weights)) }

// bitsOfType returns the bits that a weight has in one of ggml's types.
func bitsOfType(t packed.GGMLType) float64 { return bitsOf(t.Bytes(1, 256), 256) }

// FitsAhead does what [SizeCheck.fit] does before the weights of a model are downloaded, which take
// bytes or, if the cache has some of them, more. It also refuses sizes that no type reaches.
func FitsAhead(job jobs.Run, c model.Config, bytes int64) (on SizeCheck) {
	if job.Memory == "" { // which is shared out by what the weights say
		on.fit(job, job.Files(), max(bytes, 2*c.Parameters()))
	} else if n := job.ContextTokens(c.MaxPositions); c.MaxPositions > 0 && n > c.MaxPositions {
		on.Pointless = fault.BadSetting("context", "the model was trained for %d tokens; use that or less", c.MaxPositions)
	}
	if job.Space != jobs.SpaceQuant || !job.Runtime().Presets || job.PrunesVocabulary() {
		return on
	}
	bits := math.Inf(1) // of the smallest type
	for _, t := range packed.GGMLTypes() {
		bits = min(bits, bitsOfType(t))
	}
	if job.Deployable == jobs.DeployableMLX {
		bits = bitsOf(packed.AffineLayout{Bits: slices.Min(packed.AffineBits), Group: slices.Max(packed.AffineGroups)}.Bytes(1, 256), 256)
	}
	flag := "--size"
	if job.Memory != "" {
		flag = "--memory"
	}
	for _, f := range job.Files() {
		if size, err := search.ParseSize(f.Size); err == nil && bitsOf(size, c.Parameters()) < bits {
			on.Pointless = fault.Usage("%s %s is out of reach: it leaves %.2f bits per weight, "+
				"but the smallest quantization type needs %.2f", flag, f.Size, bitsOf(size, c.Parameters()), bits)
			on.Pointless = &search.RangeError{Min: int64(bits * float64(c.Parameters()) / 8), Err: on.Pointless}
		}
	}
	return on
}
