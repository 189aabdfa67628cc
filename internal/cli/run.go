package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// runFlags are the flags of run that are not part of the job.
type runFlags struct {
	file   string
	out    string
	named  string // path for the GGUF file, if --out is one; out is then empty or the run's folder
	resume bool
	dry    bool
	files  bool // it ends with files for llama.cpp unless something else is asked of it
	quick  bool // end with the first answer
	detach bool // hand the job over and end
	force  bool // compress a model that fits uncompressed
	port   int
	uiPort int

	size string // of a file for llama.cpp, instead of a target
	bpw  float64
}

func (s *session) runCommand() *cobra.Command {
	var job jobs.Run
	var rf runFlags
	cmd := &cobra.Command{
		Use:   "run [MODEL]",
		Short: "Compress a model and measure how close it stays to the original",
		Long: `Run finds out which parts of a model need how many bits, writes the best file of the size that you ask for,
and measures on held-out text how close its predictions are to the original's. It writes GGUF files for
llama.cpp unless --deployable names another runtime. Without flags it compresses the small builtin model.

Interrupted runs continue with --resume. Every flag can also be a key of a YAML file given with -f; flags on
the command line win. The job runs on the Temporal server of the data folder or of --address; without one,
the command starts its own.`,
		Example: `  paretopress run
  paretopress run --model model.gguf --size 90MB
  paretopress run --model hf:owner/name --text corpus.txt --size 4.5GB,6GB --time 2h
  paretopress run --model hf:owner/name --size 4.5GB --speed 12
  paretopress run --model hf:owner/name --deployable vllm --target size=4.5GB
  paretopress run --resume --out my-run`,
		Args: modelArgument,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.run(cmd.Context(), cmd.Flags(), rf)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&rf.size, "size", "", "write a GGUF file of at most this size, such as 4.5GB, or that of a preset, Q4_K_M; or several: 4.5GB,6GB")
	f.Float64Var(&rf.bpw, "bpw", 0, "the same by bits per weight, such as 4.25")
	jobFlags(f, &job)
	f.StringVarP(&rf.file, "file", "f", "", "YAML file with the flags of the job")
	f.StringVar(&rf.out, "out", "", "folder of the run (default: runs/ID in the data folder), or a name that ends in .gguf for its file")
	f.BoolVar(&rf.resume, "resume", false, "continue the run in --out, or the same job as before")
	f.BoolVar(&rf.quick, "quick", false, "stop at the first file, before any candidate is evaluated; --resume continues from there")
	f.BoolVar(&rf.detach, "detach", false, "hand the job to a server that stays, print its id and end; with --store this machine is not needed any more")
	s.teamFlags(f)
	f.BoolVar(&rf.force, "force", false, "compress a model even if it fits into --size or --memory as it is")
	f.BoolVar(&rf.dry, "dry-run", false, "print the job, how long it will take and the disk space it needs, and stop; weights on the hub are not downloaded")
	f.BoolVar(&s.noCheck, "no-check", false, "do not check at the end whether the files answer as the original does; --quick and --json do not either")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "end with the tables of all measured models, as front prints them, in place of three lines")
	s.cache.flag(f)
	s.llamaFlag(f)
	s.storeFlag(f)
	f.IntVar(&rf.port, "port", 0, "port of the embedded server (0: a free one)")
	f.IntVar(&rf.uiPort, "ui-port", 0, "port of the embedded UI (0: a free one)")
	briefHelp(cmd, "size", "memory", "context", "model", "text", "deployable", "target", "time", "heal", "file", "out", "resume", "quick", "detach", "dry-run", "data", "json")
	return cmd
}

// run starts or resumes a run and prints its front.
func (s *session) run(ctx context.Context, flags *pflag.FlagSet, rf runFlags) error {
	if err := s.takeNamed(&rf, namesJob(flags)); err != nil {
		return err
	}
	s.before = func(l *hub.Lacking) error { return s.lookAhead(flags, rf, l) }
	if rf.detach && s.store != "" && rf.out == "" {
		s.before = s.leaveOnHub
	}
	if err := s.sizePresets(ctx, flags, &rf); err != nil {
		return err
	}
	if err := rf.setTarget(flags); err != nil {
		return err
	}
	if err := s.openStore(ctx, ""); err != nil { // whose workers decide what scores the candidates
		return err
	}
	s.beside = besideJob{rf.quick, s.tuning().Team, s.tuning().Weight}
	if rf.detach && !rf.dry {
		if done, err := s.detachEarly(ctx, flags, rf); done || err != nil {
			return rf.asTyped(err)
		}
	}
	p, err := s.planGiven(ctx, flags, &rf)
	if err != nil {
		return rf.asTyped(err)
	}
	if err := checkNamed(rf.named, p.job); err != nil {
		return err
	}
	if rf.dry && s.ahead != nil {
		return s.dryRunAhead(p, rf.force)
	}
	if err := missingModel(p.job); err != nil {
		return err
	}
	if !p.exists {
		ck, err := s.openAny(ctx, p.job.Model)
		if err != nil {
			return err
		}
		if p.space, err = inputs.CheckOn(ck, p.job); errors.Is(err, search.ErrUnreachable) {
			return rf.asTyped(usageError{err})
		} else if err != nil {
			return err
		}
	}
	if rf.resume && !flags.Changed("quick") && !p.relimited {
		rf.quick = begunQuick(p.folder)
	}
	if rf.dry {
		err := s.dryRun(ctx, p, rf.quick, rf.force)
		if s.ahead != nil { // of a run that has begun, whose model has left the cache
			return s.dryRunAhead(p, rf.force)
		}
		return err
	}
	s.before = nil
	if err := p.noteModels(); err != nil {
		return err
	}
	if p.exists {
		if err := errors.Join(rf.noteNamed(p.folder), s.catchUp(ctx, p.folder)); err != nil {
			return err
		}
		if names := evalworker.ReplacedFiles(p.folder); len(names) > 0 {
			return fmt.Errorf("%s is not the file that the run wrote: move it away, and the same command writes it again", filepath.Join(p.folder, names[0]))
		}
		if done, err := p.done(rf.resume); err != nil {
			return err
		} else if done {
			s.say("%s", s.doneBefore(p))
			return s.finishRun(ctx, p, nil, 0)
		}
		if rf.quick && !rf.resume && s.quickResult(p) {
			return nil
		}
		if f, err := front.Read(p.folder); rf.quick && err == nil && f.Ended == payload.EndedQuick {
			rf.resume = true // it is done, but a file was taken away
		}
	}
	if err := s.leaveRoom(ctx, p.job); err != nil {
		return err
	}
	if !p.exists {
		if err := s.announce(ctx, p, rf.quick, rf.force); err != nil {
			return err
		}
	}
	s.closeModels() // the workers load their own
	if err := s.openStore(ctx, p.folder); err != nil {
		return err
	}
	if rf.detach && s.remote != nil {
		return s.detachFolder(ctx, p, rf.quick)
	}
	err = s.execute(ctx, rf, runKind, p.jobLocation, p.job.Workers, jobSteps{
		write: func() error { return errors.Join(p.job.Write(p.folder), rf.noteNamed(p.folder)) },
		start: func(b *backend) (err error) {
			in := evalworker.RunInput(p.folder, p.id, p.job)
			in.Attributes, in.Quick, in.Store = s.attributes(ctx, b), rf.quick, s.storeAddress()
			if err := noteQuick(p.folder, rf.quick); err != nil {
				return err
			}
			if in.Tuning, err = s.prepareStore(ctx, b, p.jobLocation); err != nil {
				return err
			}
			return p.start(ctx, b, in)
		},
		print: func(b *backend, took time.Duration) error {
			if err := s.catchUp(ctx, p.folder); err != nil { // a worker may have taken it over
				return err
			}
			if f, err := front.Read(p.folder); err == nil && (p.job.OnDevice() || !rf.quick && !s.noCheck) {
				s.timeFiles(ctx, p, f)
			}
			if rf.quick && s.quickResult(p) {
				return nil
			}
			return s.finishRun(ctx, p, b, took)
		},
	})
	if err != nil {
		s.sayFiles(p)
	}
	return err
}

func noteQuick(folder string, quick bool) error {
	path := filepath.Join(folder, jobdir.Quick)
	if quick {
		return durable.Write(path, nil)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// begunQuick reports whether a run was begun with --quick and has not got so far.
func begunQuick(folder string) bool {
	if _, err := os.Stat(filepath.Join(folder, jobdir.Quick)); err != nil {
		return false
	}
	front, err := front.Read(folder)
	return err != nil || front.Ended != payload.EndedQuick
}

// quickResult prints the first files of a run that has not searched yet. It reports whether there
// are any.
func (s *session) quickResult(p plan) bool {
	front, err := readResult(p.folder)
	if err != nil || !front.Partial || len(front.Files) == 0 {
		return false
	}
	for _, f := range front.Files {
		if _, err := os.Stat(f.Path); err != nil {
			return false
		}
	}
	if s.json {
		return s.printJSON(s.reportOf(p, front)) == nil
	}
	s.printEnd(p, front)
	if largest(front, p.job) && !p.job.OnDevice() { // where a smaller mix may be a faster one
		s.printf("note    a larger mix of --types would gain next to nothing, so a search would find nothing better\n")
	} else {
		s.printf("more    paretopress run --resume --out %s%s  # measures it and goes on to a better one\n", jobs.ShellWord(p.folder), s.dataFlag())
	}
	if s.verbose {
		s.printShares(front)
	}
	return true
}

// largest reports whether the only file of a run is the largest mix: prices pick no smaller one
// that leaves much room.
func largest(f front.Front, job jobs.Run) bool {
	files := job.Files()
	if len(files) != 1 || len(f.Files) != 1 {
		return false
	}
	room, err := search.ParseSize(files[0].Size)
	if f.Shares != nil {
		room, err = f.Shares.WeightsBytes, nil
	}
	p, missing := f.Lookup(f.Files[0].ID)
	return err == nil && missing == nil && p.Bytes < room-room/20
}

// sayFiles names the files that a run leaves which has not ended.
func (s *session) sayFiles(p plan) {
	result, _ := readResult(p.folder) // without a front there is no file either
	for _, f := range result.Files {
		if _, err := os.Stat(f.Path); err == nil {
			s.say("the best file of %s so far is %s", f.Size, f.Path)
		}
	}
}

// done reports whether a run that exists has nothing left to do. One that was stopped, or has
// another budget now, goes on if it is resumed.
func (p plan) done(resume bool) (bool, error) {
	done, err := finished(p.folder)
	if !done || !resume || err != nil {
		return done, err
	}
	if p.relimited {
		return false, nil
	}
	front, err := front.Read(p.folder)
	return front.Ended != payload.EndedStopped, err
}

// doneBefore says that a job has its results already, and how to get others.
func (s *session) doneBefore(p plan) string {
	front, err := front.Read(p.folder)
	if err == nil && front.Ended == payload.EndedStopped {
		return fmt.Sprintf("this job was stopped before its end; continue it with: paretopress run --resume --out %s%s", jobs.ShellWord(p.folder), s.dataFlag())
	}
	return "this job was done before; these are its results (--seed N searches again)"
}

// finishRun prints the result of a run. It writes the files that the run is to have, if it has not:
// runs of earlier versions left that to their client, and a user may have moved them.
func (s *session) finishRun(ctx context.Context, p plan, b *backend, took time.Duration) error {
	result, err := front.Read(p.folder)
	if err != nil {
		return err
	}
	missing := slices.ContainsFunc(result.Files, func(f front.File) bool {
		_, err := os.Stat(filepath.Join(p.folder, f.Path))
		return err != nil
	})
	if missing {
		w := s.workbench()
		defer func() { _ = w.Close() }()
		bar := s.newProgress()
		_, err := w.WriteFiles(ctx, payload.WriteFilesInput{Folder: p.folder}, func(now payload.Progress) { bar.report("write", now.Unit, now.Done, now.Total, now.Note) })
		if err == nil {
			bar.finish("write", "")
		}
		bar.close()
		if err != nil {
			return err
		}
	}
	if b != nil && !s.json && !s.noCheck {
		s.checkAfter(ctx, p, result)
	}
	return cmp.Or(s.printResult(ctx, p, b, took), ctx.Err())
}
