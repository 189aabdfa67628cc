package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagGroup is a heading in the help and the flags that are listed under it.
type flagGroup struct {
	title string
	names string // separated by spaces, in the order of the help
}

// Headings for flags that belong to no group.
const (
	plainFlags = "Flags"       // in a command without groups
	otherFlags = "Other flags" // after the groups
)

// Groups that several commands share. A command need not have every flag of a group.
var (
	jobGroup     = flagGroup{"Output and job control", "out name file resume dry-run no-check verbose"}
	computeGroup = flagGroup{"Compute and resources", "evaluator llama numerics workers threads max-memory cache-memory"}
	serverGroup  = flagGroup{"Servers and multiple machines", "detach store team weight port ui-port"}
	vocabGroup   = flagGroup{"Vocabulary pruning", "languages vocabulary-from"}
	helpGroup    = flagGroup{"Help", "help " + helpAll}
)

var runGroups = []flagGroup{
	{"Model and runtime", "model teacher deployable"},
	{"Size, memory and speed targets", "size bpw target write memory context cache-types speed device force"},
	jobGroup,
	{"Calibration and evaluation data", "text held-out-text task imatrix calibration-tokens calibrate seq-len max-windows"},
	{"Search and refinement", "quick time budget refine space method seed"},
	{"Quantization", "types quant-method bits group fold rotate"},
	vocabGroup,
	{"Pruning", "sparsity-method sparsity-step sparsity-pattern widths groups"},
	{"Objectives and custom metrics", "objectives fitness fitness-command fitness-limit speed-command"},
	{"Evolutionary search", "schedule generations offspring survivors stage-tokens mutations population"},
	{"Healing (fine-tuning after compression)", "heal heal-method heal-rank heal-density heal-learning-rate heal-steps"},
	{"Banks of compressed matrices", "bank import import-only"},
	computeGroup, serverGroup, helpGroup,
}

// flagGroups holds the groups of the commands that have many flags, by [commandName].
var flagGroups = map[string][]flagGroup{
	"run":          runGroups,
	"bank build":   runGroups,
	"bench search": append([]flagGroup{{"Comparison", "methods seeds held-out-windows plot csv"}}, runGroups...),
	"publish": {
		{"Model and collection", "model sizes deployable out pattern split mmproj force stale"},
		{"Upload", "upload private public"},
		{"Model card and license", "check context base-model license license-name license-link license-file relabel"},
		{"Calibration and evaluation data", "text held-out-text imatrix calibration-tokens seq-len max-windows max-seqs"},
		vocabGroup,
		{"Quantization and refinement", "types quant-method fold time budget refine seed bank"},
		computeGroup, serverGroup, helpGroup,
	},
	"export": {
		{"Model", "model config bank delta"},
		{"Output", "out format force card dense simulated"},
		{"GGUF and llama.cpp", "split tensor-types imatrix"},
		{"Hugging Face checkpoints", "runtime quantize-activations cache-type"},
		vocabGroup,
		{"Expert pruning", "experts importance-from"},
		{"Verification and calibration data", "text seq-len max-seqs"},
		computeGroup, serverGroup, helpGroup,
	},
	"eval": {
		{"Model", "model teacher config bank delta stdin"},
		{"Evaluation data", "text task part seq-len max-seqs"},
		{"Output", "plot out"},
		{"KV cache and activations", "cache-keys cache-values exact-inputs"},
		computeGroup, serverGroup, helpGroup,
	},
	"finetune": {
		{"Model", "model teacher config bank"},
		{"Training data", "text part seq-len max-windows"},
		jobGroup,
		{"Trainable weights", "method density params support size"},
		{"Training", "objective temperature steps batch accumulation learning-rate warmup scheduler weight-decay seed"},
		{"LoRA and DSEE", "rank alpha low-rank"},
		{"SpIEL", "reselection-steps selection-accumulation-steps initial-reselection-rate cross-tensor"},
		{"Subnetworks", "subnets smallest"},
		computeGroup, serverGroup, helpGroup,
	},
	"nas": {
		{"Model and search", "model size search seed"},
		{"A model for one task", "examples test prompt-field answer-field teacher time work fitness-command fitness-limit"},
		jobGroup,
		{"Data for a general model", "text task seq-len max-windows"},
		{"Search for a general model", "widths groups objectives speed-command population budget bank"},
		{"Training of a general model", "method steps smallest no-heal no-quantize"},
		computeGroup, serverGroup, helpGroup,
	},
}

// commandName returns the path of a command without the program's name, such as "bank build".
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// flagSection holds the flags of one command that belong to one group.
type flagSection struct {
	title string
	flags *pflag.FlagSet
}

// flagSections sorts a command's own visible flags into its groups. It omits empty groups.
func flagSections(cmd *cobra.Command) []flagSection {
	var sections []flagSection
	local, listed := cmd.LocalFlags(), map[string]bool{}
	add := func(title string, names []string) {
		set := pflag.NewFlagSet(title, pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range names {
			if f := local.Lookup(name); f != nil && !f.Hidden && !listed[name] {
				set.AddFlag(f)
				listed[name] = true
			}
		}
		if set.HasFlags() {
			sections = append(sections, flagSection{title, set})
		}
	}
	rest := plainFlags
	for _, group := range flagGroups[commandName(cmd)] {
		add(group.title, strings.Fields(group.names))
		rest = otherFlags
	}
	var all []string
	local.VisitAll(func(f *pflag.Flag) { all = append(all, f.Name) })
	add(rest, all)
	return sections
}

// flagHelp returns the help for a command's own flags. The short list of [briefHelp] has no groups.
func flagHelp(cmd *cobra.Command, width int) string {
	sections := flagSections(cmd)
	if all, err := cmd.Flags().GetBool(helpAll); err == nil && !all {
		sections = []flagSection{{plainFlags, cmd.LocalFlags()}}
	}
	var parts []string
	for _, section := range sections {
		parts = append(parts, section.title+":\n"+section.flags.FlagUsagesWrapped(width))
	}
	return strings.Join(parts, "\n")
}

func init() { cobra.AddTemplateFunc("flagHelp", flagHelp) }

// withFlagGroups returns cobra's usage template with [flagHelp] in place of its list of flags.
func withFlagGroups(template string, width int) string {
	return strings.Replace(template, "Flags:\n{{.LocalFlags.FlagUsages", fmt.Sprint("{{flagHelp . ", width), 1)
}
