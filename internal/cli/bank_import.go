package cli

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/importer"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/workflows/payload"
)

// importFlags are the flags of bank import.
type importFlags struct{ model, name, folder string }

func (s *session) bankImportCommand() *cobra.Command {
	var in importFlags
	cmd := &cobra.Command{
		Use:   "import FILE…",
		Short: "Make a bank of matrices that other tools have compressed",
		Long: `Import stores the matrices of files as levels of a model. run --import NAME then chooses among them, and eval
and export take them with --bank NAME.

Of a GGUF file of the same model, such as hf:owner/name/file.gguf, each quantized matrix becomes a level.

A safetensors file, or a folder of them, has tensors named MODULE/LEVEL in F16 or BF16, and in its metadata the
bytes of each under the same name. A level that is an integer is that integer in EvoPress's files of levels.`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return fault.Usage("%s takes GGUF or safetensors files", cmd.CommandPath())
			case len(args) > 1 && in.name == "":
				return fault.BadSetting("name", "several files need one for their bank")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return s.bankImport(cmd.Context(), in, args) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.model, "model", jobs.Builtin, modelUsage)
	f.StringVar(&in.name, "name", "", "name of the new bank: letters, digits, - and _ (default: that of the only file)")
	f.StringVar(&in.folder, "bank", "", "folder for banks, as run takes it (default: banks in the data folder)")
	return cmd
}

func (s *session) bankImport(ctx context.Context, in importFlags, paths []string) error {
	if in.name == "" {
		base := filepath.Base(paths[0])
		in.name = strings.NewReplacer(".", "_", " ", "_").Replace(strings.TrimSuffix(base, filepath.Ext(base)))
	}
	folder, err := s.resolver.BankFolder(in.folder)
	if err != nil {
		return err
	}
	ck, err := s.resolver.OpenAny(ctx, in.model)
	if err != nil {
		return err
	}
	for i, path := range paths {
		if !hub.IsRef(path) {
			continue
		}
		if _, paths[i], err = s.resolver.FetchModel(ctx, path); err != nil {
			return err
		}
	}
	var res importer.Result
	err = s.Step("import", func(report payload.Reporter) (err error) {
		res, err = importer.Import(ctx, ck, folder, in.name, paths, report)
		return err
	})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(res)
	}
	s.Printf("bank    %s\nlevels  %d of %d matrices, %s; run --import %s chooses among them\n",
		res.Bank, res.Levels, res.Units, ui.Megabytes(res.Bytes), res.Name)
	return nil
}
