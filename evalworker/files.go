package evalworker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/workflows/payload"
)

// writtenFile is the model that a file of the run was written from.
type writtenFile struct {
	Levels  string `json:"levels"`            // as in front.json
	Delta   string `json:"delta,omitempty"`   // SHA-256 of the fine-tuning
	Refined string `json:"refined,omitempty"` // bank of the refined levels
	// Measured is set if the model card has held-out scores: a first file is written before there
	// are any.
	Measured bool `json:"measured,omitempty"`
	// Bytes is the size of a GGUF file; 0 for folders, and in runs of earlier versions.
	Bytes int64 `json:"bytes,omitempty"`
	// SHA256 has the checksums from sumModel. It is nil in runs of earlier versions.
	SHA256 map[string]string `json:"sha256,omitempty"`
	// CRC is the [outfile.CRC] of a GGUF file. It is empty in runs of earlier versions.
	CRC string `json:"crc,omitempty"`
	// Trial says how a GGUF file did in llama.cpp; nil in runs of earlier versions.
	Trial *writer.Trial `json:"trial,omitempty"`
	// Warning is the [writer.NLLCheck.Warning] of the file.
	Warning string `json:"warning,omitempty"`
}

// writtenFiles reads what a run says of its files, by their names in its folder. It says nothing
// before the first one.
func writtenFiles(folder string) (map[string]writtenFile, error) {
	written := map[string]writtenFile{}
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Files), &written); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return written, nil
}

// weightsOf returns what identifies the weights of a model in its file.
func weightsOf(m front.Model) writtenFile {
	f := writtenFile{Levels: m.Levels, Delta: m.DeltaDigest}
	if m.Refined != nil {
		f.Refined = m.Refined.Bank
	}
	return f
}

// holds reports whether a file has the weights of a model.
func (f writtenFile) holds(m front.Model) bool {
	want := weightsOf(m)
	return f.Levels == want.Levels && f.Delta == want.Delta && f.Refined == want.Refined
}

// WriteFiles writes the files that the reported front names into the run folder, unless they are
// there: each is whole before it takes the place of an older one. It returns all of them.
func (w *Workbench) WriteFiles(ctx context.Context, in payload.WriteFilesInput, report Reporter) (payload.WriteFilesResult, error) {
	var out payload.WriteFilesResult
	front, err := front.Read(in.Folder)
	if err != nil {
		return out, err
	}
	job, err := jobs.ReadRun(in.Folder)
	if err != nil {
		return out, err
	}
	written, err := writtenFiles(in.Folder)
	if err != nil {
		return out, err
	}
	for _, f := range front.Files { // smallest first
		m, err := front.Lookup(f.ID)
		if err != nil {
			return out, err
		}
		path := filepath.Join(in.Folder, f.Path)
		file := payload.File{Path: path, ID: m.ID, Bytes: m.Bytes}
		if m.Refined != nil {
			file.Refined = m.Refined.Tokens
		}
		want := weightsOf(m)
		want.Measured = m.HeldOut != nil
		_, err = os.Stat(path)
		has, known := written[f.Path]
		switch {
		case err != nil:
		case known && has.holds(m) && (has.Measured || !want.Measured), !known && !front.ListsFiles(): // earlier versions did not say from what they wrote
			out.Files = append(out.Files, file)
			continue
		// A run begins only where neither the file nor a card is, or where the same job wrote them
		// (see [WroteBefore]): what has a card is the run's own, even if an earlier version wrote
		// it.
		case !known && !writer.HasCard(path):
			return out, fault.Job("evalworker: %s is in the way of the run's output, and the run did not write it: move it and resume", path)
		}
		if has.Levels == want.Levels && !has.holds(m) { // refined since: the id stays, the answers do not
			if err := results.ForgetCheck(in.Folder, m.ID); err != nil {
				return out, err
			}
		}
		// From now on the path is the run's own, whichever model a crash leaves there.
		written[f.Path] = writtenFile{}
		if err := durable.Write(filepath.Join(in.Folder, jobdir.Files), durable.EncodeJSON(written)); err != nil {
			return out, fmt.Errorf("evalworker: %w", err)
		}
		made, err := w.writeFile(ctx, job, ExportInput{Folder: in.Folder, Point: m.ID, Out: path}, report)
		if err != nil {
			return out, err
		}
		want.Trial = made.Trial
		if made.NLLCheck != nil {
			want.Warning = made.NLLCheck.Warning
		}
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			want.Bytes = info.Size()
			if want.CRC, err = outfile.CRC(path); err != nil {
				return out, fmt.Errorf("evalworker: %w", err)
			}
		}
		if made.SHA256 != "" && made.Adapter == "" {
			want.SHA256 = map[string]string{filepath.ToSlash(f.Path): made.SHA256}
		} else if want.SHA256, err = sumModel(in.Folder, f.Path, m.Delta != ""); err != nil {
			return out, fmt.Errorf("evalworker: %w", err)
		}
		written[f.Path] = want
		if err := durable.Write(filepath.Join(in.Folder, jobdir.Files), durable.EncodeJSON(written)); err != nil {
			return out, fmt.Errorf("evalworker: %w", err)
		}
		file.New = true
		out.Files = append(out.Files, file)
	}
	if Named(in.Folder) == "" {
		return out, nil
	}
	paths, _ := CopyNamed(in.Folder, front) // the run goes on without the copies; its command says why at the end
	for i, path := range paths {
		out.Files[i].Path = path
	}
	return out, nil
}

// CheckFiles times the files of a finished run and checks their answers. See [Options] for
// the fields Check and Llama.
func (w *Workbench) CheckFiles(ctx context.Context, in payload.CheckFilesInput, report Reporter) (payload.Checked, error) {
	switch o := w.host.Options; {
	case o.Check != nil:
		return o.Check(ctx, in, report)
	case o.Llama != nil:
		return filecheck.Run(ctx, o, in, report)
	}
	return payload.Checked{}, nil
}

// TrialOf returns how a file of a run, given by its name there, did in llama.cpp when it was
// written; nil if the folder does not say.
func TrialOf(folder, name string) *writer.Trial {
	return recordOf(folder, name).Trial
}

// WarningOf says how a file of a run, given by its name there, differs from the model that was
// evaluated. It is empty if the file does not differ.
func WarningOf(folder, name string) string { return recordOf(folder, name).Warning }

// Wrote reports whether a run has written a model of its front as one of its files. The front names
// a better model before the file has it.
func Wrote(folder string, f front.File, m front.Model) bool {
	return recordOf(folder, f.Path).holds(m)
}

// WroteBefore reports whether the model at path, a file or a folder, has a card that says that a
// run of the same job wrote it. Such a run was removed, without its models, and may take their
// place when it is done again.
func WroteBefore(path string, job jobs.Run) bool {
	return slices.ContainsFunc(append(job.Earlier(), job), func(job jobs.Run) bool {
		command, err := job.CommandLine()
		return err == nil && writer.MadeBy(path, command)
	})
}

// writeFile exports a point in the form that the runtime of the job loads. The numerics of the
// check are the run's, since its model is loaded already.
func (w *Workbench) writeFile(ctx context.Context, job jobs.Run, in ExportInput, report Reporter) (made ExportResult, err error) {
	in.Format, in.Force, in.OfRun, in.MaxWindows, in.Numerics = job.Runtime().Format, true, true, score.CheckWindows, job.Numerics
	in.Split = oneFile
	if in.Format == FormatHuggingFace {
		in.Runtime = job.Deployable
	}
	if in.Command, err = job.CommandLine(); err != nil {
		return made, err
	}
	err = w.restoring(ctx, in.Folder, in.Point, report, func() (err error) {
		made, err = w.Export(ctx, in, report)
		return err
	})
	return made, err
}

// oneFile is a limit for the parts of a GGUF file that no model reaches. A run refers to a model by
// one path, but without a limit a listed model would be written in as many parts as its source.
const oneFile = math.MaxInt64
