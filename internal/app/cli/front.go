package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
)

func (s *session) frontCommand() *cobra.Command {
	var csv bool
	cmd := &cobra.Command{
		Use:   "front RUN",
		Short: "List a run's Pareto front: the best model that it found at each size",
		Args:  exactArgs(1, "the ID or directory of a run"),
		RunE: func(_ *cobra.Command, args []string) error {
			if csv && s.JSON {
				return fault.Usage("--csv and --json both print the front; give one of them")
			}
			if at, ok := s.findTask(args[0]); ok {
				return s.taskFront(at, csv)
			}
			folder, err := s.catalog.FindRun(s.catalog.RunOf(args[0]))
			if err != nil {
				return err
			}
			result, err := results.ReadFrontSoFar(folder)
			if err != nil {
				return err
			}
			if csv {
				return results.WriteFrontCSV(s.Stdout, folder, result)
			}
			catalog.Absolute(&result, folder)
			if s.JSON {
				return s.PrintJSON(result)
			}
			if quick, err := front.Read(folder); err == nil && result.Steps == 0 {
				result.Ended = quick.Ended
			}
			if result.Partial { // some files may not be there yet
				result.Files = slices.DeleteFunc(result.Files, func(f front.File) bool { return !catalog.Exists(f.Path) })
			}
			s.PrintFront(result)
			if catalog.Interrupted(folder) {
				s.Say("the run was interrupted; resume it with: %s%s", catalog.Run.ResumeCommand(folder), s.catalog.DataFlag())
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&csv, "csv", false, "print the models on the Pareto front, the baselines and the original model as CSV")
	return cmd
}
