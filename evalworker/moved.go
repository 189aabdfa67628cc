package evalworker

import (
	"context"
	"errors"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
	"github.com/paretopress/paretopress/workflows/payload"
)

// This file keeps released names working after their subjects moved to packages of their own. New
// code uses those packages.

// Types that have moved.
type (
	BenchInput = speed.BenchInput
	Speeds     = speed.Rates

	ExportInput  = writer.Input
	ExportResult = writer.Result
	NLLCheck     = writer.NLLCheck
	SortInput    = writer.SortInput

	Front            = front.Front
	TextSplit        = front.TextSplit
	Measured         = front.Measured
	DomainScore      = front.DomainScore
	Compressed       = front.Compressed
	Point            = front.Point
	Healed           = front.Healed
	Gain             = front.Gain
	Baseline         = front.Baseline
	TaskScore        = front.TaskScore
	Model            = front.Model
	File             = front.File
	Score            = rundir.Score
	Memory           = price.Memory
	ScoreModelInput  = score.Input
	ScoreModelResult = score.Result
	ImportanceInput  = score.ImportanceInput
	ImportanceResult = score.ImportanceResult
	Forecast         = forecast.Forecast
	Remote           = remote.Config
)

// Formats of exported models; see package writer.
const (
	FormatGGUF        = writer.FormatGGUF
	FormatHuggingFace = writer.FormatHuggingFace
	FormatRecipe      = writer.FormatRecipe
	FormatEvoPress    = writer.FormatEvoPress
)

// Bench forwards to [speed.Bench].
//
// Deprecated: use [speed.Bench].
func Bench(ctx context.Context, in BenchInput, o Options, report Reporter) ([]Speeds, error) {
	return speed.Bench(ctx, in, o, report)
}

// Sort forwards to [writer.Sort].
func (w *Workbench) Sort(ctx context.Context, in SortInput, report Reporter) (export.HFResult, error) {
	return writer.Sort(ctx, w.host.Pool, in, report)
}

// SpaceOf returns the space that a job searches on a model.
//
// Deprecated: use [space.Of].
func SpaceOf(ck *model.Checkpoint, job jobs.Run) (*search.Space, error) {
	s, _, err := space.Of(ck, job)
	return s, err
}

// ReadFront forwards to [front.Read].
func ReadFront(folder string) (Front, error) {
	return front.Read(folder)
}

// BankDir forwards to [rundir.BankDir].
func BankDir(folder string) (string, error) {
	return rundir.BankDir(folder)
}

// MemoryAt forwards to [price.MemoryAt].
func MemoryAt(ck *model.Checkpoint, c *jobs.Cache) (Memory, error) {
	return price.MemoryAt(ck, c)
}

// OfRun forwards to [score.OfRun].
func OfRun(folder, point string, in ScoreModelInput) (ScoreModelInput, error) {
	return score.OfRun(folder, point, in)
}

// Tokens forwards to [score.Tokens].
func Tokens(ck *model.Checkpoint, name string) (*tokenizer.Tokenizer, []int32, error) {
	return score.Tokens(ck, name)
}

// BuiltinText forwards to [score.BuiltinText].
func BuiltinText() []byte {
	return score.BuiltinText()
}

// WithoutImportance forwards to [inputs.WithoutImportance].
func WithoutImportance(ck *model.Checkpoint, job jobs.Run) ([]string, error) {
	return inputs.WithoutImportance(ck, job)
}

// Check forwards to [inputs.Check].
func Check(ctx context.Context, job jobs.Run, h *hub.Client) error {
	return inputs.Check(ctx, job, h)
}

// CheckTemplate forwards to [inputs.CheckTemplate].
func CheckTemplate(ck *model.Checkpoint, job jobs.Run) error {
	return inputs.CheckTemplate(ck, job)
}

// CheckConversations forwards to [inputs.CheckConversations].
func CheckConversations(ck *model.Checkpoint, name string) error {
	return inputs.CheckConversations(ck, name)
}

// Renewed forwards to [inputs.Renewed].
func Renewed(folder string, job jobs.Run) (now jobs.Run, changed []string, err error) {
	return inputs.Renewed(folder, job)
}

// CheckInputs forwards to [inputs.CheckInputs].
func CheckInputs(folder string, job jobs.Run) error {
	return inputs.CheckInputs(folder, job)
}

// PresetBytes returns the size of the file that one of llama.cpp's presets makes of a model. known
// is false, and the model is not opened, if there is no preset of that name.
func PresetBytes(name string, open func() (*model.Checkpoint, error)) (bytes int64, known bool, err error) {
	if !export.IsPreset(name) {
		return 0, false, nil
	}
	ck, err := open()
	if err != nil {
		return 0, true, err
	}
	bytes, err = export.PresetBytes(ck, name)
	return bytes, true, errors.Join(err, ck.Close())
}

// ReadFrontSoFar forwards to [results.ReadFrontSoFar].
func ReadFrontSoFar(folder string) (Front, error) {
	return results.ReadFrontSoFar(folder)
}

// ReadResults forwards to [results.ReadPage].
func ReadResults(folder string) (report.Run, error) {
	return results.ReadPage(folder)
}

// ReportPath forwards to [results.ReportPath].
func ReportPath(folder string) string {
	return results.ReportPath(folder)
}

// LeftOut forwards to [results.LeftOut].
func LeftOut(folder string) (n int, err error) {
	return results.LeftOut(folder)
}

// ScoreModel forwards to [score.Model].
func (w *Workbench) ScoreModel(ctx context.Context, in ScoreModelInput, report Reporter) (ScoreModelResult, error) {
	return score.Model(ctx, w.host, in, report)
}

// Export forwards to [score.Export].
func (w *Workbench) Export(ctx context.Context, in ExportInput, report Reporter) (ExportResult, error) {
	return score.Export(ctx, w.host, in, report)
}

// Importance forwards to [score.Importance].
func (w *Workbench) Importance(ctx context.Context, in ImportanceInput, report Reporter) (out ImportanceResult, err error) {
	return score.Importance(ctx, w.host, in, report)
}

// Forecast forwards to [forecast.Measure].
func (w *Workbench) Forecast(ctx context.Context, job jobs.Run) (Forecast, error) {
	return forecast.Measure(ctx, w.host, job)
}

// ShareTraining forwards to [remote.Link.SendTraining].
func (w *Workbench) ShareTraining(ctx context.Context, in payload.ShareTrainingInput, report Reporter) (out payload.ShareTrainingResult, err error) {
	return w.link.SendTraining(ctx, in, report)
}

// CollectTraining forwards to [remote.Link.CollectTraining].
func (w *Workbench) CollectTraining(ctx context.Context, in payload.CollectTrainingInput, report Reporter) (out payload.FinishFinetuneResult, err error) {
	return w.link.CollectTraining(ctx, in, report)
}

// Machines forwards to [remote.Link.Machines].
func (w *Workbench) Machines() (all []payload.Machine) {
	return w.link.Machines()
}
