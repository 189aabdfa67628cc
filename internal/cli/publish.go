package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/collection"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/publish"
)

func (s *session) publishCommand() *cobra.Command {
	var r publish.Request
	var stale bool
	cmd := &cobra.Command{
		Use:   "publish (MODEL --out FOLDER | --stale [FOLDER...])",
		Short: "Write a model in several sizes with a README, ready for the Hugging Face hub",
		Long: `Publish fills a folder with GGUF files of a model in several sizes, an importance file, and a README that says
how close each is to the original, which one to take and how to run it. A file named Q4_K_M has the size of
that preset of llama.cpp, but its own mix of types. Nothing leaves this machine without --upload.

The same command goes on after Ctrl-C or a crash, makes only the sizes that the folder lacks, and makes all of
them again if the model has changed. It ends with 0 if it has written or uploaded something, and with 4 if
there was nothing new. --stale ends with 0 if it lists a collection, and with 4 if all are current.`,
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
			if err := only(cmd, "makes nothing", []string{"stale"}); err != nil {
				return err
			}
			return publish.ListStale(cmd.Context(), s.resolver, args)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.Sizes, "sizes", "", "presets of llama.cpp whose sizes the files have, or sizes such as 4.5GB; they are added to what the folder has (default for a new folder: "+publish.DefaultSizes+")")
	f.StringVar(&r.Deployable, "deployable", "", "mlx: write a folder for MLX for each size, by default "+publish.DefaultMLXSizes+"; --upload is then the owner of a repository for each (default: gguf)")
	f.StringVar(&r.Out, "out", "", "folder of the collection: a new one, or one that publish wrote")
	f.StringVar(&r.Upload, "upload", "", "owner/name of a repository on the hub to upload the folder to, with the token in HF_TOKEN; it is created if necessary")
	f.BoolVar(&r.Check, "check", false, "check how each file answers, as check does, and say so in the README; if one fails, nothing is uploaded")
	f.BoolVar(&r.Private, "private", false, "create the repository as a private one, and refuse a public one (default: if the collection was private so far; else as the owner has set it on the hub, which is public unless an organization says otherwise)")
	f.BoolVar(&r.Public, "public", false, "create the repository as a public one, and refuse a private one")
	f.BoolVar(&stale, "stale", false, "list the collections whose model has a newer commit on the hub: those named, or all that were made with this data folder")
	f.StringVar(&r.Pattern, "pattern", "", "name of the files (default: the folder's, or "+string(collection.DefaultPattern)+")")
	f.StringVar(&r.Split, "split", "", "largest size of a file: a larger model is written in parts; 0: any (default: the folder's, or "+publish.DefaultSplit+"; the hub takes up to 500GB)")
	f.StringVar(&r.Context, "context", "", "tokens of context that the advice on memory assumes, such as 32k (default: the folder's, or 8192, or as many as the model was trained for)")
	f.StringVar(&r.BaseModel, "base-model", "", "owner/name of the original on the hub (default: what MODEL says)")
	f.StringVar(&r.License, "license", "", "the hub's name of the licence, such as apache-2.0, or several with commas, or other (default: what MODEL says)")
	f.StringVar(&r.LicenseName, "license-name", "", "name of a licence that the hub does not list (default: what MODEL says)")
	f.StringVar(&r.LicenseLink, "license-link", "", "https address of the licence's text, or the name of a licence file, such as LICENSE (default: what MODEL says)")
	f.StringArrayVar(&r.LicenseFiles, "license-file", nil, "file to publish with the model, such as LICENSE or NOTICE, beside those that MODEL has; may be repeated")
	f.StringVar(&r.MMProj, "mmproj", "", "the model's part for pictures, as llama.cpp's converter writes it with --mmproj, to publish beside the files")
	f.BoolVar(&r.Relabel, "relabel", false, "write a changed licence or base model into the keys of files that were uploaded, which --upload then sends again")
	f.IntVar(&r.MaxWindows, "max-seqs", 64, "held-out windows that each file is measured on, at most")
	f.BoolVar(&r.Force, "force", false, "replace a collection of another model or with other settings; upload to a repository that has other files")
	all := pflag.NewFlagSet("job", pflag.ContinueOnError)
	jobFlags(all, &jobs.Run{})
	all.Lookup("model").Usage = modelUsage
	all.Lookup("time").Usage = "time to make the first files better in, such as 8h, by refining them and, where that pays, by a search (default: none)"
	all.Lookup("refine").Usage = "tokens to refine each file on, such as 64k, or auto (default: none, or auto with --time or --budget)"
	all.Lookup("budget").Usage = "tokens that such a search may evaluate candidates on, such as 2M (default: no search)"
	for _, name := range publish.RunKeys {
		f.AddFlag(all.Lookup(name))
	}
	s.limitFlags(f)
	s.llamaFlag(f)
	s.storeFlag(f)
	briefHelp(cmd, "sizes", "deployable", "out", "check", "upload", "private", "public", "stale", "pattern", "split", "context", "base-model", "text", "time", "data", "json")
	return cmd
}
