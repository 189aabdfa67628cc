package cli

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/importer"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// importFlags are the flags of bank import.
type importFlags struct{ model, name, folder string }

func (s *session) bankImportCommand() *cobra.Command {
	var in importFlags
	cmd := &cobra.Command{
		Use:   "import FILE…",
		Short: "Create a bank from matrices that other tools have compressed",
		Long: `Import stores matrices that other tools have compressed in a new bank. Each becomes a level, that is, one of
the versions of that matrix that a search can choose. Use the bank with run --import NAME, or with --bank
NAME in eval and export.

FILE can be a GGUF file of the same model, such as hf:owner/name/file.gguf. Each of its quantized matrices
becomes a level.

FILE can also be a safetensors file or a directory of them. The tensors must be in F16 or BF16 and be named
MODULE/LEVEL, and the metadata must give each tensor's compressed size in bytes under the same name. If
LEVEL is an integer, EvoPress configuration files can refer to the level by that integer.`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return fault.Usage("%s takes GGUF or safetensors files", cmd.CommandPath())
			case len(args) > 1 && in.name == "":
				return fault.BadSetting("name", "the bank needs a name when you import several files")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return s.bankImport(cmd.Context(), in, args) },
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&in.model, "model", jobs.Builtin, modelUsage)
	f.StringVar(&in.name, "name", "", "`name` of the new bank, made of letters, digits, - and _ (default: the "+
		"file's name, if there is only one file)")
	f.StringVar(&in.folder, "bank", "", "`directory` for banks, which cache compressed matrices and their estimated "+
		"KL costs for later runs (default: banks/ in the data directory)")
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
	s.Printf("bank    %s\nlevels  %d of %d matrices, %s; use them with run --import %s\n",
		res.Bank, res.Levels, res.Units, ui.Megabytes(res.Bytes), res.Name)
	return nil
}
