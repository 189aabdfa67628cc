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
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) runCommand() *cobra.Command {
	var (
		job           jobs.Run
		sf            startFlags
		r             runRequest
		quick, detach bool
	)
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
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			flags := cmd.Flags()
			for _, name := range []string{"size", "memory"} {
				if f := flags.Lookup(name); f.Changed && strings.TrimSpace(f.Value.String()) == "" { // a variable that is not set
					return fault.Usage("--%s: it is empty; want one like 4.5GB", name)
				}
			}
			if flags.Changed("bpw") && !(r.bpw > 0) {
				return fault.BadSetting("bpw", "%v, want more than 0, such as 4.25", r.bpw)
			}
			if r.request, err = requestOf[jobs.Run](flags, sf); err != nil {
				return err
			}
			if r.files, r.away = !r.file, detach && s.store != ""; flags.Changed("quick") {
				r.quick = &quick
			}
			return s.run(cmd.Context(), r, order{ports: sf.ports, detach: detach}, nil)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.size, "size", "", "write a GGUF file of at most this size, such as 4.5GB, or that of a preset, Q4_K_M; or several: 4.5GB,6GB")
	f.Float64Var(&r.bpw, "bpw", 0, "the same by bits per weight, such as 4.25")
	jobFlags(f, &job)
	f.StringVarP(&sf.file, "file", "f", "", "YAML file with the flags of the job")
	f.StringVar(&sf.out, "out", "", "folder of the run (default: runs/ID in the data folder), or a name that ends in .gguf for its file")
	f.BoolVar(&sf.resume, "resume", false, "continue the run in --out, or the same job as before")
	f.BoolVar(&quick, "quick", false, "stop at the first file, before any candidate is evaluated; --resume continues from there")
	f.BoolVar(&detach, "detach", false, "hand the job to a server that stays, print its id and end; with --store this machine is not needed any more")
	s.teamFlags(f)
	f.BoolVar(&r.force, "force", false, "compress a model even if it fits into --size or --memory as it is")
	f.BoolVar(&sf.dry, "dry-run", false, "print the job, how long it will take and the disk space it needs, and stop; weights on the hub are not downloaded")
	f.BoolVar(&s.noCheck, "no-check", false, "do not check at the end whether the files answer as the original does; --quick and --json do not either")
	f.BoolVarP(&s.verbose, "verbose", "v", false, "end with the tables of all measured models, as front prints them, in place of three lines")
	s.cache.flag(f)
	s.llamaFlag(f)
	s.storeFlag(f)
	sf.portFlags(f)
	briefHelp(cmd, "size", "memory", "context", "model", "text", "deployable", "target", "time", "heal", "file", "out", "resume", "quick", "detach", "dry-run", "data", "json")
	return cmd
}

// runEnd is called with a run that has its result. b is nil unless this command has followed it,
// which took so long.
type runEnd func(p plan, b *backend, took time.Duration) error

// run starts or resumes a run. o needs to say only what the request does not. If end is nil, it
// prints the result, and closes the models of the session before the work begins.
func (s *session) run(ctx context.Context, r runRequest, o order, end runEnd) error {
	if err := s.completeSize(ctx, &r); err != nil {
		return err
	}
	if err := s.openStore(ctx, ""); err != nil { // whose workers decide what scores the candidates
		return err
	}
	if o.detach && !r.dry {
		if done, err := s.detachEarly(ctx, r); done || err != nil {
			return err
		}
	}
	p, err := s.planRun(ctx, r)
	if err != nil {
		return err
	}
	if r.dry {
		return s.dryRun(ctx, p, r.force, besideJob{r.isQuick(), s.tuning().Team, s.tuning().Weight})
	}
	own := end == nil
	if own {
		end = func(p plan, b *backend, took time.Duration) error { return s.printRun(ctx, p, b, took) }
	}
	if p.exists {
		if err := errors.Join(p.update(r.named), s.catchUp(ctx, p.folder)); err != nil {
			return err
		}
	}
	if done, err := s.begin(ctx, &p, r.force); err != nil {
		return err
	} else if done {
		return end(p, nil, 0)
	}
	if own {
		s.closeModels() // the workers load their own
	}
	if err := s.openStore(ctx, p.folder); err != nil {
		return err
	}
	if o.detach && s.remote != nil {
		return s.detachFolder(ctx, p)
	}
	o.kind, o.at, o.workers, o.resume, o.quick = runKind, p.jobLocation, p.job.Workers, p.resume, p.quick
	err = s.execute(ctx, o, jobSteps{
		write: func() error { return p.write(r.named) },
		start: func(b *backend) (err error) {
			in := p.input()
			in.Attributes, in.Store = s.attributes(ctx, b), s.storeAddress()
			if in.Tuning, err = s.prepareStore(ctx, b, p.jobLocation); err != nil {
				return err
			}
			return p.start(ctx, b.client, in)
		},
		print: func(b *backend, took time.Duration) error {
			if err := s.catchUp(ctx, p.folder); err != nil { // a worker may have taken it over
				return err
			}
			return end(p, b, took)
		},
	})
	if err != nil {
		s.sayFiles(p)
	}
	return err
}

// printRun is the [runEnd] of the command run.
func (s *session) printRun(ctx context.Context, p plan, b *backend, took time.Duration) error {
	if f, err := front.Read(p.folder); err == nil && b != nil && (p.job.OnDevice() || !p.quick && !s.noCheck) {
		s.timeFiles(ctx, p, f)
	}
	if p.quick && s.quickResult(p) {
		return nil
	}
	return s.finishRun(ctx, p, b, took)
}

// begin reports whether a run has what is asked of it already. If not, it checks that the run can
// be done here, and says what a new one will take.
func (s *session) begin(ctx context.Context, p *plan, force bool) (done bool, err error) {
	s.before = nil
	if p.exists {
		if names := evalworker.ReplacedFiles(p.folder); len(names) > 0 {
			return false, fmt.Errorf("%s is not the file that the run wrote: move it away, and the same command writes it again", filepath.Join(p.folder, names[0]))
		}
		switch at, err := reachedBy(p.folder); {
		case err != nil:
			return false, err
		case at == reachedStop && !p.resume:
			s.say("this job was stopped before its end; continue it with: paretopress run --resume --out %s%s", jobs.ShellWord(p.folder), s.dataFlag())
			return true, nil
		case at == reachedEnd && !p.relimited:
			s.say("this job was done before; these are its results (--seed N searches again)")
			return true, nil
		case p.quick && !p.resume && hasFirstFiles(p.folder):
			return true, nil
		case p.quick && at == reachedQuick: // but a file was taken away
			p.resume = true
		}
	}
	if err := s.leaveRoom(ctx, p.job); err != nil || p.exists {
		return false, err
	}
	return false, s.announce(ctx, *p, force)
}

// reached is how far a run has come, by its folder.
type reached int

const (
	reachedNothing reached = iota // it has not ended
	reachedQuick                  // it has ended with its first files, which were all that was asked for
	reachedStop                   // it was stopped, and has reported what it had
	reachedEnd
)

// reachedBy returns how far the run in a folder has come.
func reachedBy(folder string) (reached, error) {
	f, err := front.Read(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return reachedNothing, nil
	}
	return reachedIn(f, err), err
}

// reachedIn returns how far a run has come, by the results of reading its front.
func reachedIn(f front.Front, err error) reached {
	switch {
	case err != nil, f.Partial && f.Ended != payload.EndedQuick:
		return reachedNothing
	case f.Partial:
		return reachedQuick
	case f.Ended == payload.EndedStopped:
		return reachedStop
	}
	return reachedEnd
}

// hasFirstFiles reports whether a run that has not ended has all its files, as good as they are so
// far.
func hasFirstFiles(folder string) bool {
	f, err := readResult(folder)
	return err == nil && f.Partial && len(f.Files) > 0 && !slices.ContainsFunc(f.Files, func(file front.File) bool { return !exists(file.Path) })
}

// noteQuick notes in the folder of a run whether it is to end with its first files.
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
	at, _ := reachedBy(folder) // a damaged front is written again
	return at != reachedQuick
}

// quickResult prints the first files of a run that has not searched yet. It reports whether there
// are any.
func (s *session) quickResult(p plan) bool {
	front, err := readResult(p.folder)
	if err != nil || !hasFirstFiles(p.folder) {
		return false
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

// finishRun prints the result of a run.
func (s *session) finishRun(ctx context.Context, p plan, b *backend, took time.Duration) error {
	result, err := s.withFiles(ctx, p.folder)
	if err != nil {
		return err
	}
	if b != nil && !s.json && !s.noCheck {
		s.checkAfter(ctx, p, result)
	}
	return cmp.Or(s.printResult(ctx, p, b, took), ctx.Err())
}

// withFiles returns the front of a run that has ended, after writing the files that its folder
// lacks: runs of earlier versions left that to their client, and a user may have moved them.
func (s *session) withFiles(ctx context.Context, folder string) (front.Front, error) {
	result, err := front.Read(folder)
	if err != nil || !slices.ContainsFunc(result.Files, func(f front.File) bool { return !exists(filepath.Join(folder, f.Path)) }) {
		return result, err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	return result, s.step("write", func(report payload.Reporter) error {
		_, err := w.WriteFiles(ctx, payload.WriteFilesInput{Folder: folder}, report)
		return err
	})
}
