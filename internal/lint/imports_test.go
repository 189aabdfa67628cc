package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/paretopress/paretopress"

// arrows lists, for each package of the module, the packages of the module that it may import.
// Every package must be listed: adding one means deciding what it may import.
var arrows = map[string][]string{
	"cmd/paretopress":                  {"internal/app/cli", "internal/machine"},
	"evalworker/check":                 {"internal/pairing", "internal/choices", "evalworker/drafts", "evalworker/corpus", "evalworker/evaluator", "evalworker/task", "internal/fault", "internal/ordered", "model", "model/tokenizer", "objective", "workflows/payload", "internal/vocab", "internal/jobs"},
	".":                                {"evalworker/forecast", "internal/workload", "space", "internal/filecheck", "bank", "evalworker/rundir", "internal/durable", "internal/hub", "internal/outfile", "search", "evalworker/writer", "evalworker", "evalworker/check", "evalworker/front", "evalworker/results", "evalworker/score", "internal/app/catalog", "internal/fault", "internal/jobs", "internal/kernel", "internal/llama", "internal/app/resolve", "internal/app/ui", "objective", "report", "workflows", "workflows/payload", "evalworker/evaluator", "internal/taskfront"},
	"internal/app/ui":                  {"internal/fault", "evalworker/front", "export", "internal/jobs", "objective", "report", "workflows", "workflows/payload"},
	"internal/app/catalog":             {"model/gguf", "bank", "evalworker/corpus", "internal/command", "internal/outfile", "evalworker", "evalworker/front", "evalworker/results", "evalworker/rundir", "evalworker/training", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "internal/app/start", "internal/app/ui", "workflows", "workflows/payload", "internal/taskjob"},
	"internal/app/resolve":             {"evalworker/speed", "internal/pairing", "internal/filecheck", "internal/outfile", "internal/command", "bank", "evalworker", "evalworker/check", "evalworker/drafts", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/forecast", "evalworker/front", "evalworker/host", "evalworker/inputs", "evalworker/price", "evalworker/refine", "evalworker/remote", "evalworker/results", "evalworker/rundir", "evalworker/score", "evalworker/task", "evalworker/training", "evalworker/writer", "export", "internal/app/catalog", "internal/device", "internal/durable", "internal/fault", "internal/hub", "internal/jobdir", "internal/jobs", "internal/kernel", "internal/llama", "internal/machine", "internal/packed", "internal/plaintext", "internal/app/start", "internal/app/ui", "level", "model", "objective", "report", "search", "space", "workflows", "workflows/payload", "evalworker/corpus", "internal/vocab", "model/gguf", "prune", "internal/answers", "internal/examples", "internal/shrink", "internal/taskjob"},
	"internal/app/launch":              {"bank", "evalworker", "evalworker/evaluator", "evalworker/front", "evalworker/remote", "internal/app/catalog", "internal/app/codec", "internal/app/devserver", "internal/app/devserver/lease", "internal/durable", "internal/fault", "internal/hub", "internal/jobdir", "internal/app/joblog", "internal/jobs", "internal/machine", "internal/app/metrics", "internal/app/resolve", "internal/store", "internal/store/cloud", "internal/app/ui", "workflows", "workflows/payload"},
	"internal/app/summary":             {"internal/filecheck", "evalworker/check", "evalworker/evaluator", "evalworker/forecast", "evalworker/front", "evalworker/price", "evalworker/results", "evalworker/training", "evalworker/writer", "internal/app/catalog", "internal/durable", "internal/jobdir", "internal/jobs", "internal/app/launch", "internal/app/resolve", "internal/app/start", "internal/app/ui", "level", "model", "objective", "report", "search", "space", "workflows/payload", "internal/taskfront", "internal/taskjob"},
	"internal/app/cli":                 {"internal/pairing", "internal/compare", "internal/filecheck", "bank", "evalworker", "evalworker/check", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/front", "evalworker/host", "evalworker/importer", "evalworker/inputs", "evalworker/price", "evalworker/remote", "evalworker/results", "evalworker/rundir", "evalworker/score", "evalworker/speed", "evalworker/task", "evalworker/training", "internal/app/catalog", "internal/app/codec", "internal/app/collection", "internal/device", "internal/app/devserver", "internal/durable", "internal/fault", "internal/hub", "internal/jobdir", "internal/jobs", "internal/kernel", "internal/app/launch", "internal/llama", "internal/app/publish", "internal/app/resolve", "internal/app/start", "internal/app/summary", "internal/app/ui", "internal/workpool", "level", "model", "objective", "report", "search", "workflows", "workflows/payload", "internal/vocab", "internal/taskfront", "internal/taskjob"},
	"internal/app/publish":             {"internal/filecheck", "internal/app/start", "evalworker", "evalworker/corpus", "evalworker/front", "evalworker/price", "evalworker/score", "export", "internal/app/catalog", "internal/app/collection", "internal/durable", "internal/fault", "internal/hub", "internal/jobs", "internal/app/launch", "internal/app/resolve", "internal/app/summary", "internal/app/ui", "model", "objective", "search", "workflows/payload"},
	"internal/app/start":               {"internal/jobs", "model"},
	"internal/app/collection":          {"internal/outfile", "export", "internal/durable", "internal/hub", "internal/jobs", "internal/app/start", "model", "model/gguf", "objective", "report"},
	"internal/vocab":                   {"internal/builtin", "internal/plaintext", "internal/safetensors", "model", "model/gguf", "model/tokenizer", "internal/ordered"},
	"internal/generaltext":             {},
	"evalworker":                       {"internal/filecheck", "internal/flow", "internal/outfile", "evalworker/fitness", "evalworker/refine", "internal/machine", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/forecast", "evalworker/front", "evalworker/host", "evalworker/inputs", "evalworker/price", "evalworker/remote", "evalworker/results", "evalworker/rundir", "evalworker/score", "evalworker/speed", "evalworker/survey", "evalworker/task", "evalworker/training", "evalworker/writer", "export", "internal/durable", "internal/fault", "internal/hub", "internal/jobdir", "internal/jobs", "internal/store", "level", "model", "model/tokenizer", "objective", "report", "search", "space", "workflows", "workflows/payload", "internal/taskfront", "internal/taskjob"},
	"space":                            {"bank", "export", "level", "model", "nas", "search", "sparseft", "internal/device", "internal/fault", "internal/jobs", "internal/packed"},
	"report":                           {"objective"},
	"internal/store/cloud":             {"internal/fault"},
	"internal/store/storetest":         {},
	"internal/store":                   {"internal/machine", "internal/durable", "internal/fault"},
	"internal/app/codec":               {},
	"internal/app/joblog":              {"workflows"},
	"internal/app/metrics":             {"workflows", "workflows/payload"},
	"internal/taskjob":                 {"evalworker/evaluator", "export", "internal/answers", "internal/chat", "internal/examples", "internal/fault", "internal/jobdir", "internal/jobs", "internal/outfile", "internal/shrink", "internal/taskfront", "internal/taskmodel", "internal/taskquant", "model", "workflows/payload"},
	"internal/jobs":                    {"internal/command", "internal/device", "search", "nas", "sparseft", "objective", "internal/durable", "internal/fault", "internal/plaintext", "internal/jobdir", "internal/vocab"},
	"evalworker/evaluator":             {"internal/pairing", "bank", "engine", "internal/fault", "internal/hub", "internal/machine", "internal/packed", "level", "model", "nas", "workflows/payload"},
	"evalworker/writer":                {"internal/jobs", "model/tokenizer", "model/gguf", "bank", "evalworker/corpus", "evalworker/evaluator", "evalworker/training", "export", "internal/durable", "internal/fault", "internal/packed", "level", "model", "sparseft", "workflows/payload"},
	"evalworker/builder":               {"internal/kernel", "bank", "evalworker/evaluator", "internal/fault", "internal/machine", "internal/obs", "internal/packed", "level", "model", "workflows/payload", "internal/jobs"},
	"evalworker/speed":                 {"internal/command", "internal/device", "evalworker/corpus", "evalworker/evaluator", "export", "internal/durable", "internal/fault", "internal/kernel", "level", "model", "objective", "search", "workflows/payload"},
	"evalworker/evaluator/llama":       {"internal/pairing", "internal/device", "level", "model/gguf", "evalworker/evaluator", "export", "internal/fault", "internal/float16", "internal/llama", "internal/packed", "model"},
	"evalworker/selftext":              {"evalworker/corpus", "evalworker/evaluator", "internal/durable", "internal/fault", "model/tokenizer"},
	"internal/blobsum":                 {},
	"internal/outfile":                 {"internal/durable"},
	"evalworker/task":                  {"internal/ordered", "objective", "internal/plaintext", "internal/fault"},
	"evalworker/drafts":                {"internal/llama", "model"},
	"internal/chat":                    {},
	"evalworker/corpus":                {"internal/generaltext", "internal/chat", "internal/ordered", "internal/jobs", "model", "model/tokenizer", "internal/builtin", "internal/fault", "internal/plaintext", "internal/vocab"},
	"workflows":                        {"internal/flow", "objective", "workflows/payload"},
	"workflows/flowtest":               {"workflows", "objective", "workflows/payload"},
	"search":                           {"objective"},
	"nas":                              {"search", "model", "internal/kernel", "internal/obs"},
	"export":                           {"level", "model", "model/gguf", "model/tokenizer", "internal/durable", "internal/ordered", "internal/safetensors", "internal/packed", "internal/workpool", "objective", "internal/float16", "internal/vocab"},
	"level":                            {"prune", "quant", "model", "internal/obs", "internal/packed", "internal/plaintext"},
	"bank":                             {"internal/durable", "internal/machine", "internal/safetensors", "internal/packed", "internal/kernel", "internal/workpool"},
	"prune":                            {"model", "model/tokenizer", "nas", "internal/kernel", "internal/obs", "internal/packed", "internal/float16", "internal/vocab"},
	"quant":                            {"internal/kernel", "internal/obs", "internal/packed", "internal/exact", "internal/float16"},
	"sparseft":                         {"internal/safetensors"},
	"engine":                           {"model", "internal/obs", "internal/kernel", "internal/exact", "internal/fault", "objective", "internal/float16", "internal/machine", "internal/workpool"},
	"model":                            {"internal/blobsum", "internal/float16", "internal/machine", "model/gguf", "model/tokenizer", "internal/ordered", "internal/exact", "internal/fault", "internal/builtin", "internal/safetensors", "internal/packed", "internal/plaintext", "internal/purpose", "internal/workpool"},
	"model/tokenizer":                  {"model/gguf", "internal/fault", "internal/ordered"},
	"model/imatrix":                    {"model/gguf", "internal/fault", "internal/packed"},
	"model/gguf":                       {"internal/fault", "internal/safetensors", "internal/packed"},
	"internal/tokenfuzz":               {},
	"internal/modeltest":               {"model/gguf", "internal/safetensors"},
	"internal/llama":                   {"internal/kernel"},
	"internal/choices":                 {"evalworker/evaluator", "evalworker/task", "model"},
	"internal/llama/llamatest":         {"internal/llama", "model/gguf"},
	"internal/obs":                     {"internal/kernel", "internal/machine"},
	"internal/obs/obstest":             {"internal/obs", "internal/packed"},
	"internal/packed":                  {"internal/kernel", "internal/float16"},
	"internal/kernel":                  {"internal/float16"},
	"internal/kernel/kerneltest":       {},
	"internal/builtin":                 {},
	"internal/builtin/gen":             {"internal/builtin"},
	"bench/builtinmodel":               {"engine", "model", "model/tokenizer", "sparseft", "internal/builtin", "internal/safetensors", "internal/durable", "internal/float16"},
	"internal/device":                  {"internal/plaintext", "objective"},
	"internal/exact":                   {},
	"internal/plaintext":               {},
	"internal/examples":                {"evalworker/corpus", "internal/builtin", "internal/chat", "internal/fault", "internal/ordered"},
	"internal/taskmodel":               {"export", "internal/chat", "internal/examples", "internal/fault", "internal/packed", "internal/vocab", "model", "model/gguf", "model/tokenizer"},
	"internal/ordered":                 {},
	"internal/machine":                 {},
	"internal/command":                 {},
	"evalworker/fitness":               {"internal/plaintext", "evalworker/rundir", "internal/command", "internal/fault", "objective", "search"},
	"internal/answers":                 {"evalworker/check", "evalworker/corpus", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/fitness", "internal/chat", "internal/examples", "internal/fault", "internal/llama", "internal/plaintext", "model", "model/tokenizer", "workflows/payload"},
	"internal/taskquant":               {"evalworker/corpus", "internal/jobs"},
	"internal/taskfront":               {"internal/chat", "export", "internal/answers", "internal/chat", "internal/examples", "internal/jobs", "internal/ordered", "report"},
	"internal/fault":                   {},
	"internal/durable":                 {"internal/fault", "internal/machine"},
	"internal/safetensors":             {},
	"internal/hub":                     {"internal/blobsum", "internal/fault", "internal/durable", "internal/machine", "internal/purpose", "internal/safetensors"},
	"internal/purpose":                 {"internal/fault", "model/gguf"},
	"internal/hub/hubtest":             {},
	"internal/app/devserver":           {"internal/app/devserver/lease", "workflows"},
	"internal/app/devserver/lease":     {"internal/durable", "internal/fault"},
	"internal/lint":                    {},
	"bench/largemodel":                 {"internal/modeltest"},
	"bench/picture":                    {"internal/compare", "export", "objective", "report"},
	"bench/taskmodels":                 {"evalworker/evaluator", "export", "model", "internal/answers", "internal/durable", "internal/examples", "internal/jobdir", "internal/llama/llamatest", "internal/shrink", "internal/taskjob", "internal/taskmodel"},
	"bench/shrinkage":                  {"engine", "internal/obs", "level", "model"},
	"evalworker/training/trainingtest": {"internal/jobs", "internal/modeltest"},
	"evalworker/training":              {"bank", "evalworker/corpus", "evalworker/evaluator", "export", "internal/durable", "internal/fault", "internal/hub", "internal/jobs", "internal/kernel", "internal/packed", "level", "model", "model/tokenizer", "nas", "search", "sparseft", "objective", "workflows/payload", "internal/jobdir"},
	"objective":                        {},
	"workflows/payload":                {"objective"},
	"internal/workpool":                {},
	"internal/shrink":                  {"engine", "export", "model", "internal/exact", "internal/fault", "internal/kernel", "internal/workpool"},
	"internal/float16":                 {},
	"internal/jobdir":                  {},
	"evalworker/forecast":              {"internal/workload", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/host", "evalworker/inputs", "evalworker/price", "evalworker/refine", "evalworker/results", "evalworker/rundir", "evalworker/score", "evalworker/selftext", "export", "internal/jobdir", "internal/jobs", "internal/kernel", "level", "model", "search", "workflows/payload"},
	"evalworker/front":                 {"evalworker/writer", "export", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "objective", "search", "workflows/payload"},
	"evalworker/host":                  {"bank", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/rundir", "internal/fault", "internal/jobs", "level", "model", "search", "workflows/payload"},
	"evalworker/importer":              {"internal/pairing", "bank", "internal/durable", "internal/packed", "internal/safetensors", "level", "model", "workflows/payload"},
	"evalworker/inputs":                {"export", "evalworker/speed", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/host", "evalworker/price", "evalworker/rundir", "evalworker/selftext", "evalworker/task", "evalworker/training", "internal/durable", "internal/fault", "internal/generaltext", "internal/hub", "internal/jobdir", "internal/jobs", "level", "model", "model/imatrix", "search", "space", "workflows/payload"},
	"evalworker/price":                 {"evalworker/speed", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/host", "evalworker/rundir", "export", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "internal/kernel", "internal/packed", "level", "model", "search", "space", "workflows/payload"},
	"evalworker/refine":                {"internal/workload", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/front", "evalworker/host", "evalworker/results", "evalworker/rundir", "evalworker/score", "evalworker/selftext", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "internal/kernel", "internal/machine", "level", "model", "search", "workflows/payload"},
	"evalworker/remote":                {"evalworker/builder", "internal/outfile", "evalworker/refine", "search", "evalworker/evaluator", "internal/machine", "evalworker/front", "bank", "evalworker/corpus", "evalworker/host", "evalworker/inputs", "evalworker/price", "evalworker/rundir", "evalworker/training", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "internal/kernel", "internal/store", "level", "space", "workflows", "workflows/payload"},
	"evalworker/results":               {"evalworker/writer", "evalworker/corpus", "evalworker/evaluator", "evalworker/front", "evalworker/host", "evalworker/price", "evalworker/rundir", "evalworker/score", "evalworker/task", "evalworker/training", "export", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "model", "objective", "report", "search", "space", "workflows/payload"},
	"evalworker/rundir":                {"internal/machine", "bank", "evalworker/corpus", "evalworker/speed", "evalworker/task", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "internal/kernel", "level", "model", "objective", "search", "space", "workflows/payload"},
	"evalworker/runtest":               {"evalworker/evaluator", "evalworker/front", "internal/jobdir", "internal/jobs", "internal/modeltest", "model", "search", "space", "workflows/payload"},
	"internal/compare":                 {"internal/pairing", "evalworker/evaluator", "evalworker/score", "evalworker/task", "internal/fault", "internal/machine", "objective", "report"},
	"evalworker/score":                 {"internal/pairing", "internal/choices", "internal/kernel", "bank", "evalworker/builder", "evalworker/corpus", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/front", "evalworker/host", "evalworker/rundir", "evalworker/task", "evalworker/training", "evalworker/writer", "export", "internal/durable", "internal/fault", "internal/jobdir", "internal/jobs", "level", "model", "model/imatrix", "model/tokenizer", "nas", "objective", "workflows/payload", "search", "space", "internal/vocab"},
	"evalworker/survey":                {"internal/jobs", "internal/packed", "level", "model", "report", "search"},
	"internal/workload":                {"internal/obs", "level", "evalworker/builder", "evalworker/evaluator", "evalworker/price", "evalworker/score", "internal/jobs", "model", "workflows/payload"},
	"internal/flow":                    {"workflows/payload"},
	"internal/filecheck":               {"evalworker/check", "evalworker/drafts", "evalworker/evaluator", "evalworker/evaluator/llama", "evalworker/front", "evalworker/results", "evalworker/task", "evalworker/writer", "internal/fault", "internal/hub", "internal/jobs", "internal/llama", "internal/machine", "model", "objective", "report", "workflows/payload", "evalworker/rundir", "evalworker/score"},
	"internal/pairing":                 {"internal/fault", "internal/vocab", "model", "model/tokenizer", "objective"},
	"internal/hidden":                  {},
	"internal/release":                 {},
}

// mayUseSystem reports whether imp is one of the packages that hide the differences between
// systems and disks. Every package that is not pure may import them, as it may import os.
func mayUseSystem(dir, imp string) bool {
	_, pure := only[dir]
	return !pure && !within(dir, "workflows") &&
		slices.Contains([]string{"internal/command", "internal/durable", "internal/hidden", "internal/machine"}, imp)
}

// tests lists the packages that the tests of a package may import in addition.
var tests = map[string][]string{
	"internal/tokenfuzz":         {"export", "internal/llama/llamatest", "internal/modeltest", "model", "model/tokenizer"},
	"internal/vocab":             {"internal/modeltest"},
	"cmd/paretopress":            {"internal/store/storetest", "internal/durable", "internal/modeltest"},
	"internal/store":             {"internal/store/cloud", "internal/store/storetest"},
	".":                          {"internal/hub/hubtest", "internal/modeltest", "model"},
	"internal/app/cli":           {"evalworker/runtest", ".", "internal/builtin", "internal/app/devserver/lease", "internal/hub/hubtest", "internal/llama/llamatest", "internal/modeltest", "internal/packed", "internal/store", "internal/store/cloud", "internal/store/storetest", "model/gguf", "space"},
	"evalworker/evaluator":       {"internal/modeltest"},
	"evalworker/corpus":          {"internal/modeltest"},
	"evalworker/drafts":          {"internal/modeltest"},
	"internal/shrink":            {"internal/modeltest"},
	"internal/pairing":           {"export", "internal/modeltest", "internal/packed"},
	"internal/taskmodel":         {"internal/builtin", "internal/modeltest"},
	"evalworker/check":           {"export", "internal/modeltest", "internal/packed"},
	"internal/choices":           {"evalworker/evaluator/llama", "internal/llama/llamatest", "internal/modeltest"},
	"internal/answers":           {"internal/llama/llamatest", "internal/modeltest"},
	"internal/taskquant":         {"evalworker", "evalworker/rundir", "internal/modeltest"},
	"evalworker/builder":         {"internal/modeltest"},
	"evalworker/importer":        {"model/gguf", "evalworker", "evalworker/evaluator", "evalworker/runtest", "evalworker/score", "export", "internal/float16", "internal/jobs", "internal/modeltest", "space"},
	"evalworker/score":           {"internal/modeltest", "internal/llama/llamatest", "internal/packed"},
	"evalworker/speed":           {"internal/modeltest"},
	"evalworker/writer":          {"internal/modeltest"},
	"evalworker/selftext":        {"internal/modeltest", "model"},
	"evalworker":                 {"model/gguf", "engine", "evalworker/selftext", "evalworker/evaluator/llama", "evalworker/runtest", "evalworker/training/trainingtest", "internal/generaltext", "internal/hub/hubtest", "internal/kernel", "internal/llama/llamatest", "internal/modeltest", "internal/obs", "internal/packed", "model/imatrix", "nas", "sparseft", "internal/examples"},
	"space":                      {"internal/modeltest"},
	"workflows":                  {"internal/jobs", "workflows/flowtest"},
	"export":                     {"engine", "prune", "quant", "internal/builtin", "internal/modeltest"}, // to evaluate the exported files
	"bank":                       {"model", "internal/float16"},
	"level":                      {"internal/obs/obstest", "engine"},
	"search":                     {"engine", "internal/modeltest", "level", "model"}, // an example from a model to its answer
	"nas":                        {"internal/obs/obstest"},
	"prune":                      {"internal/obs/obstest", "internal/modeltest"},
	"quant":                      {"internal/obs/obstest", "internal/kernel/kerneltest"},
	"internal/obs":               {"internal/obs/obstest"},
	"engine":                     {"model/gguf", "internal/modeltest", "internal/builtin", "internal/packed"},
	"model":                      {"internal/modeltest"},
	"internal/kernel":            {"internal/kernel/kerneltest"},
	"internal/builtin":           {"internal/safetensors"},
	"internal/hub":               {"internal/hub/hubtest", "model/gguf"},
	"internal/app/collection":    {"internal/hub/hubtest", "internal/modeltest"},
	"internal/app/metrics":       {"workflows/flowtest"},
	"internal/app/ui":            {"internal/workload", "model"},
	"internal/app/resolve":       {"internal/modeltest"},
	"internal/app/start":         {"export", "internal/modeltest", "internal/packed", "model/gguf"},
	"internal/app/devserver":     {"workflows/flowtest", "internal/app/codec", "internal/jobs", "internal/modeltest", "workflows/payload"},
	"internal/packed":            {"internal/kernel/kerneltest"},
	"internal/llama":             {"internal/llama/llamatest", "internal/modeltest"},
	"evalworker/training":        {"evalworker/training/trainingtest", "internal/modeltest"},
	"evalworker/evaluator/llama": {"internal/jobs", "search", "space", "internal/llama/llamatest", "internal/modeltest", "level", "model/gguf"},
	"evalworker/forecast":        {"evalworker", "evalworker/runtest", "internal/modeltest"},
	"evalworker/inputs":          {"evalworker/runtest", "internal/modeltest"},
	"evalworker/price":           {"evalworker", "evalworker/runtest", "internal/modeltest", "workflows"},
	"evalworker/remote":          {"internal/modeltest"},
	"evalworker/results":         {"evalworker", "evalworker/runtest", "internal/modeltest"},
}

// restricted lists packages outside the module that only the named packages may import. The
// Temporal server takes minutes to compile; tests of other packages must not wait for it.
var restricted = map[string][]string{
	"go.temporal.io/server":           {"internal/app/devserver"},
	"github.com/temporalio/ui-server": {"internal/app/devserver"},
	"github.com/ebitengine/purego":    {"internal/llama"}, // with it a program on Linux needs glibc
}

// only lists packages that may import nothing from outside the module but the named ones and the
// standard library.
var only = map[string][]string{
	"search":           {"github.com/MaxHalford/eaopt", "gonum.org/v1/gonum"},
	"sparseft":         {},
	"internal/builtin": {},
}

// TestImportArrows checks that imports follow the tables above: from orchestration down to kernels,
// and never back.
func TestImportArrows(t *testing.T) {
	seen := map[string]bool{}
	eachGoFile(t, func(dir, file string, imports []string) {
		seen[dir] = true
		allowed, known := arrows[dir]
		if !known {
			t.Errorf("%s: package %s has no entry in the table of import arrows", file, dir)
			return
		}
		for _, imp := range imports {
			if imp == "C" {
				t.Errorf("%s: imports C; the program is built without cgo", file)
			}
			if within(imp, module) {
				inner := path.Join(".", strings.TrimPrefix(imp, module))
				test := strings.HasSuffix(file, "_test.go") && (inner == dir || slices.Contains(tests[dir], inner))
				if !test && !slices.Contains(allowed, inner) && !mayUseSystem(dir, inner) {
					t.Errorf("%s: %s may not import %s", file, dir, inner)
				}
				if within(inner, "internal/app") && !isApplication(dir) {
					t.Errorf("%s: %s is below internal/app, so it may not import %s", file, dir, inner)
				}
				continue
			}
			for prefix, who := range restricted {
				if within(imp, prefix) && !slices.Contains(who, dir) {
					t.Errorf("%s: only %v may import %s", file, who, imp)
				}
			}
			if list, ok := only[dir]; ok && strings.Contains(strings.Split(imp, "/")[0], ".") {
				if !slices.ContainsFunc(list, func(p string) bool { return within(imp, p) }) {
					t.Errorf("%s: %s may import only the standard library and %v, not %s", file, dir, list, imp)
				}
			}
		}
	})
	for dir := range arrows {
		if !seen[dir] {
			t.Errorf("the table of import arrows names %s, which has no Go file", dir)
		}
	}
}

// isApplication reports whether a package stands above evalworker. Whatever the tables say, no
// other package may import internal/app.
func isApplication(dir string) bool {
	return dir == "." || within(dir, "cmd") || within(dir, "internal/app")
}

// within reports whether the import path imp is prefix or below it.
func within(imp, prefix string) bool {
	return imp == prefix || strings.HasPrefix(imp, prefix+"/")
}

// eachGoFile calls f with the package folder, the path and the imports of every Go file that
// belongs to the module (folders that start with _ or . and nested modules do not).
func eachGoFile(t *testing.T, f func(dir, file string, imports []string)) {
	t.Helper()
	root := filepath.Join("..", "..")
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if p == root {
				return nil
			}
			name := d.Name()
			if strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || name == "testdata" || name == "runs" {
				return filepath.SkipDir
			}
			if _, err := os.Stat(filepath.Join(p, "go.mod")); err == nil {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(p, ".go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), p, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		var imports []string
		for _, spec := range file.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			imports = append(imports, imp)
		}
		f(path.Dir(rel), rel, imports)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
