// Taskmodels trains the models that a finished job of "nas --examples" is compared with. They get the
// job's examples, vocabulary, augmentation and optimizer, and are scored on its test examples.
//
//	go run ./bench/taskmodels -job task -method uncut -work 110 -out uncut
//
// It needs llama.cpp's libraries, and llama-quantize on the PATH. It resumes if it is started again
// with the same flags.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/answers"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/examples"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/shrink"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/internal/taskmodel"
)

// experiment is one model to train and score.
type experiment struct {
	job        *taskjob.Job
	set        *examples.Set
	method     string
	from, out  string
	work, rate float64
	threads    int
}

func main() {
	llamatest.Serve()
	var e experiment
	dir := flag.String("job", "", "the directory of the finished job")
	flag.StringVar(&e.method, "method", "uncut", "uncut or random for a baseline; importance or evolution to prune -from")
	flag.StringVar(&e.from, "from", "", "a 16-bit model of the job, to be pruned to half of the job's --size")
	flag.StringVar(&e.out, "out", "baseline", "the directory for the models")
	flag.Float64Var(&e.work, "work", 100, "the amount of training in TFLOP")
	flag.Float64Var(&e.rate, "rate", 0, "the relative learning rate of a baseline; by default, that of a job")
	flag.IntVar(&e.threads, "threads", 1, "the number of threads")
	flag.Parse()
	e.work *= taskjob.TFLOP
	if err := e.run(context.Background(), *dir); err != nil {
		log.Fatal(err)
	}
}

func (e *experiment) run(ctx context.Context, dir string) (err error) {
	if e.job, err = taskjob.Open(dir); err != nil {
		return err
	}
	e.set, err = examples.Load(filepath.Join(dir, jobdir.Inputs, "examples.json"))
	if err := errors.Join(err, os.MkdirAll(e.out, 0o755)); err != nil {
		return err
	}
	rounds, err := e.plan(ctx)
	if err != nil {
		return err
	}
	results, last := map[string]shrink.Result{}, ""
	for _, stage := range slices.Concat(rounds...) {
		if results[stage.Name], err = e.train(ctx, stage, stage.Parent(results)); err != nil {
			return err
		}
		fmt.Printf("%s: %.1f TFLOP, %+v\n", stage.Name, stage.Work/taskjob.TFLOP, results[stage.Name])
		last = stage.Name
	}
	return e.score(ctx, e.path(last+".gguf"))
}

func (e *experiment) path(name string) string { return filepath.Join(e.out, name) }

func (e *experiment) train(ctx context.Context, s shrink.Stage, parent string) (r shrink.Result, err error) {
	if durable.ReadJSON(e.path(s.Name+".json"), &r) == nil {
		return r, nil
	}
	files := shrink.Files{Start: e.from, Out: e.path(s.Name + ".gguf"), Checkpoint: e.path(s.Name + ".checkpoint")}
	if parent != "" {
		files.Start = e.path(parent + ".gguf")
	}
	data, err := taskmodel.Open(files.Start, e.set)
	if err != nil {
		return r, err
	}
	progress := func(done, total int, note string) { log.Printf("%s: %d of %d steps, %s", s.Name, done, total, note) }
	if r, err = shrink.Train(ctx, s, data, files, shrink.Options{Threads: e.threads, Progress: progress}); err != nil {
		return r, err
	}
	if err := durable.Write(e.path(s.Name+".json"), durable.EncodeJSON(r)); err != nil {
		return r, err
	}
	return r, durable.RemoveAll(files.Checkpoint)
}

// score quantizes a model with a preset of llama.cpp, and lets it answer the test examples.
func (e *experiment) score(ctx context.Context, trained string) error {
	preset := "Q8_0"
	if e.method == "uncut" {
		preset = "Q4_K_M"
	}
	file := e.path(preset + ".gguf")
	if output, err := exec.CommandContext(ctx, "llama-quantize", trained, file, preset).CombinedOutput(); err != nil {
		return fmt.Errorf("llama-quantize failed: %w\n%s", err, output)
	}
	e.set.Validation = nil
	llama := &evaluator.Libraries{Folder: os.Getenv("PARETOPRESS_LLAMA"), Getenv: os.Getenv, Required: true}
	o := answers.Options{Evaluator: evaluator.Options{Threads: e.threads, Llama: llama}}
	scores, err := answers.Score(ctx, file, e.set, e.job.Plan.Base.LongestAnswer, o)
	if err != nil {
		return err
	}
	fmt.Printf("%s in %s: %+v\n", file, scores.Runtime, scores.Test)
	return nil
}
