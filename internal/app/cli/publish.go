package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/app/publish"
	"github.com/paretopress/paretopress/internal/jobs"
)

func (s *session) publishCommand() *cobra.Command {
	var r publish.Request
	var stale bool
	cmd := &cobra.Command{
		Use:   "publish (MODEL --out DIRECTORY | --stale [DIRECTORY...])",
		Short: "Quantize a model to several sizes and prepare them for the Hugging Face Hub",
		Long: `Publish creates a collection: a directory with GGUF files of a model in several sizes, an importance matrix
and a README. The README says how close each file is to the original, which one to choose and how to run it.
A file named Q4_K_M has the size of that llama.cpp preset, but its own combination of quantization types.
Nothing is uploaded unless you give --upload.

Repeat the command to resume after Ctrl-C or a crash. It creates only the sizes that are missing, or all of
them if the model has changed.

The exit code is 0 if something was written or uploaded, and 4 if there was nothing to do. With --stale, it
is 0 if a collection is outdated, and 4 if all are up to date.`,
		Example: `  paretopress publish hf:owner/name --sizes Q2_K,Q3_K_M,Q4_K_M,Q6_K --out name-GGUF
  paretopress publish hf:owner/name --out name-GGUF --upload me/name-GGUF
  paretopress publish --stale`,
		Args: func(cmd *cobra.Command, args []string) error {
			if stale {
				return nil
			}
			return modelArgument(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := s.catalog.NeedData(); err != nil {
				return err
			}
			if !stale {
				r.Args, r.Settings = s.Args, settingsOf(cmd.Flags(), func(key string) bool { return slices.Contains(publish.RunKeys, key) })
				cmd.Flags().Visit(func(f *pflag.Flag) { r.Given = append(r.Given, f.Name) })
				return publish.Do(cmd.Context(), s.printer, r)
			}
			if err := only(cmd, "only lists outdated collections", []string{"stale"}); err != nil {
				return err
			}
			return publish.ListStale(cmd.Context(), s.resolver, args)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.Sizes, "sizes", "", "file `sizes` to add to the collection, as names of llama.cpp presets or as "+
		"sizes such as 4.5GB (default: for a new collection, "+publish.DefaultSizes+")")
	f.StringVar(&r.Deployable, "deployable", "", "`runtime` to publish for: gguf or mlx. With mlx, the default sizes are "+publish.DefaultMLXSizes+", each size gets its own "+
		"repository, and --upload names only the owner (default: gguf)")
	f.StringVar(&r.Out, "out", "", "`directory` of the collection, either new or written by an earlier publish "+
		"(required, except with --stale)")
	f.StringVar(&r.Upload, "upload", "", "upload the collection to this Hugging Face Hub `repository` (owner/name), "+
		"creating it if necessary; the access token is read from HF_TOKEN")
	f.BoolVar(&r.Check, "check", false, "run paretopress check on each file and add the results to the README; if a "+
		"file fails, nothing is uploaded")
	f.BoolVar(&r.Private, "private", false, "create a private repository, and refuse to upload to a public one "+
		"(default: a private collection stays private; otherwise the owner's setting on the Hub applies, which is "+
		"usually public)")
	f.BoolVar(&r.Public, "public", false, "create a public repository, and refuse to upload to a private one")
	f.BoolVar(&stale, "stale", false, "list the collections whose source model has a newer commit on the Hub; "+
		"without arguments, check all collections made with this data directory")
	f.StringVar(&r.Pattern, "pattern", "", "`pattern` for the file names (default: the collection's previous setting, otherwise "+string(collection.DefaultPattern)+")")
	f.StringVar(&r.Split, "split", "", "split files into parts of at most this `size`; 0 disables splitting "+
		"(default: the collection's previous setting, otherwise "+publish.DefaultSplit+"; the Hub accepts up to 500GB)")
	f.StringVar(&r.Context, "context", "", "context length in `tokens` for the README's memory estimates, such as "+
		"32k (default: the collection's previous setting, otherwise 8192 or the model's training context if that is shorter)")
	f.StringVar(&r.BaseModel, "base-model", "", "Hub `repository` (owner/name) of the original model (default: taken from MODEL)")
	f.StringVar(&r.License, "license", "", "the Hub's license identifier, such as apache-2.0 or other; separate "+
		"several with commas (default: taken from MODEL)")
	f.StringVar(&r.LicenseName, "license-name", "", "`name` of a license that the Hub does not list (default: taken from MODEL)")
	f.StringVar(&r.LicenseLink, "license-link", "", "HTTPS URL of the license text, or the name of a license file "+
		"such as LICENSE (default: taken from MODEL)")
	f.StringArrayVar(&r.LicenseFiles, "license-file", nil, "license `file` to publish in addition to those of "+
		"MODEL, such as LICENSE or NOTICE; may be repeated")
	f.StringVar(&r.MMProj, "mmproj", "", "vision encoder `file` to publish with the model, as written by "+
		"llama.cpp's converter with --mmproj")
	f.BoolVar(&r.Relabel, "relabel", false, "write a changed license or base model into the metadata of files that "+
		"are already uploaded; --upload then uploads them again")
	f.IntVar(&r.MaxWindows, "max-seqs", 64, "maximum number of held-out text windows to evaluate each file on")
	f.BoolVar(&r.Force, "force", false, "replace a collection made from another model or with other settings, and "+
		"allow uploading to a repository that contains other files")
	all := pflag.NewFlagSet("job", pflag.ContinueOnError)
	jobFlags(all, &jobs.Run{})
	all.Lookup("model").Usage = modelUsage
	all.Lookup("time").Usage = "time to spend improving the initial files, such as 8h, by refinement and, if it is " +
		"likely to help, by a search (default: none)"
	all.Lookup("refine").Usage = "number of `tokens` to refine each file on, such as 64k, or auto (default: none, " +
		"or auto with --time or --budget)"
	all.Lookup("budget").Usage = "number of tokens that a search for better files may evaluate candidates on, such " +
		"as 2M (default: no search)"
	for _, name := range publish.RunKeys {
		f.AddFlag(all.Lookup(name))
	}
	s.limitFlags(f)
	s.llamaFlag(f)
	s.storeFlag(f)
	briefHelp(cmd, "sizes", "deployable", "out", "check", "upload", "private", "public", "stale", "pattern", "split", "context", "base-model", "text", "time", "data", "json")
	return cmd
}
