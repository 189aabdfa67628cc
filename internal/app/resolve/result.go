package resolve

import (
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/space"
)

// Result returns the run's front, with its files verified and at the paths that this plan asks for.
func (p RunPlan) Result() (front.Front, error) {
	if !p.requested {
		p.named = evalworker.OwnedName(p.Folder)
	}
	if p.named != "" || !p.verified {
		return catalog.ReadResult(p.Folder, p.named)
	}
	f, err := front.Read(p.Folder)
	catalog.Absolute(&f, p.Folder)
	return f, err
}

// Warnings returns the notes of a run, and what has gone wrong when llama.cpp ran its files.
func (p RunPlan) Warnings(f front.Front) []string {
	notes := p.Notes()
	for _, file := range f.Files {
		if t := p.Trial(file); t != nil && t.Alarming() {
			notes = append(notes, filepath.Base(file.Path)+" "+t.String())
		}
		if warning := p.Warning(file); warning != "" {
			notes = append(notes, filepath.Base(file.Path)+": "+warning)
		}
	}
	return notes
}

// Trial returns how a file of the run did in llama.cpp when it was written, or nil.
func (p RunPlan) Trial(file front.File) *writer.Trial {
	return evalworker.TrialOf(p.Folder, p.nameOf(file))
}

// Warning says how a file of the run differs from the model that was evaluated, if it does.
func (p RunPlan) Warning(file front.File) string {
	return evalworker.WarningOf(p.Folder, p.nameOf(file))
}

// Checksum returns the [evalworker.Checksum] of a file of the run.
func (p RunPlan) Checksum(file front.File) (string, error) {
	return evalworker.Checksum(p.Folder, p.nameOf(file))
}

// nameOf returns the name in the run directory of a file, whose path may be that of a copy.
func (p RunPlan) nameOf(file front.File) string {
	for _, f := range p.Job.Files() {
		if f.Size == file.Size && filepath.Dir(file.Path) != p.Folder {
			return f.Name
		}
	}
	return filepath.Base(file.Path)
}

// Notes returns what a user must know of all files of the run.
func (p RunPlan) Notes() []string {
	overflows, _ := rundir.ReadOverflows(p.Folder) // a run that cannot read them has failed
	notes := append(space.OverflowNotes(overflows), p.Job.VocabularyRecord().Notes()...)
	if note := results.VocabularyNote(p.Folder, p.Job); note != "" {
		notes = append(notes, note)
	}
	if p.Job.Rotate {
		notes = append(notes, export.RotationNote)
	}
	if catalog.Folded(p.Folder) {
		notes = append(notes, "scales are folded into the norms, so LoRA adapters made for the original do not "+
			"work with this file; use --fold none if you need them")
	}
	return notes
}

// Starts returns how a file of the run, whose path is absolute, is meant to be run.
func (p RunPlan) Starts(f front.Front, file front.File) start.Model {
	m := start.Model{Path: file.Path, Split: file.Split, Rotated: p.Job.Rotate}
	if f.Shares != nil {
		m.Cache = &f.Shares.Cache
	}
	if t, err := p.Job.DeviceTable(); err == nil && p.Job.OnDevice() && (t.CardBytes == 0 || file.Split != "") {
		m.Threads = t.NamedThreads()
	}
	// An earlier model of the run may have left an adapter, and a delta may be merged.
	if healed, err := f.Lookup(file.ID); err == nil && healed.Delta != "" {
		m.Adapter = writer.AdapterOf(file.Path)
	}
	return m
}
