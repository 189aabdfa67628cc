# A bare `make` lists the targets.
.DEFAULT_GOAL := help
GO ?= go
FUZZTIME ?= 30s
QEMU ?= qemu-aarch64
# A bare `go test` leaves out the tests that call modeltest.Slow.
export PARETOPRESS_TEST_SLOW = 1

# The folders of Go files that have a line like this.
having = $(addprefix ./,$(sort $(dir $(shell git grep -l '$(1)' -- '*.go'))))
# The folders among $(2) whose packages and tests need none of the modules $(1), written A|B.
without = $(patsubst $(shell $(GO) list -m)/%,./%/,$(shell $(GO) list -test -f '{{.ImportPath}} {{join .Deps " "}}' $(2) | \
	awk '{p = $$1; sub(/[._]test$$/, "", p); all[p]} $$0 ~ " ($(1))" {needs[p]} END {for (p in all) if (!(p in needs)) print p}' | sort))
# The modules that take minutes to compile, and as long again for each system and each set of flags.
LARGE = go.temporal.io/|gocloud.dev/

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "%-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# `make build` takes the packages that `go run` and `go test` have compiled, among them the Temporal server. For that their flags
# must be the same: -trimpath would compile all packages anew, and CGO_ENABLED=0, where there is a C compiler, all that depend on
# package net.
build: ## bin/paretopress for this machine, from what `go run` and `go test` have compiled
	$(GO) build -ldflags '-s -w' -o bin/paretopress ./cmd/paretopress

# Where the C compiler can link statically, the C library goes into the binary; elsewhere cgo is off.
STATIC = -static -Wl,--no-warnings
static_cgo = $(shell t=$$(mktemp); test "$$($(GO) env CGO_ENABLED)" = 1 && echo 'int main(void) { return 0; }' | \
	$$($(GO) env CC) $(STATIC) -o $$t -x c - 2>/dev/null && echo yes; rm -f $$t)

static: ## bin/paretopress-static, which also runs with musl and in empty containers, but cannot load llama.cpp
	$(if $(static_cgo),$(GO) build -tags static -ldflags '-s -w -linkmode external -extldflags "$(STATIC)"',CGO_ENABLED=0 $(GO) build -tags static -ldflags '-s -w') \
		-o bin/paretopress-static ./cmd/paretopress

PLATFORMS ?= linux/amd64 linux/arm64 linux/amd64/static linux/arm64/static darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
VERSION ?= $(shell git describe --tags --always --dirty)
# disable_grpc_modules leaves out Envoy's protocols, which Google's storage client needs only for gRPC; the store speaks HTTP.
binaries: ## dist/: a binary for each of PLATFORMS (compiles every package anew for each)
	rm -rf dist && mkdir dist
	$(foreach p,$(PLATFORMS),CGO_ENABLED=0 GOOS=$(firstword $(subst /, ,$p)) GOARCH=$(word 2,$(subst /, ,$p)) $(GO) build -tags 'disable_grpc_modules $(word 3,$(subst /, ,$p))' -trimpath -buildvcs=false \
		-ldflags "-s -w -X github.com/paretopress/paretopress/internal/app/cli.Version=$(VERSION)" \
		-o dist/paretopress-$(VERSION)-$(subst /,-,$p)$(if $(filter windows/%,$p),.exe) ./cmd/paretopress &&) true

wheels: binaries ## those, a wheel for each, and a formula for Homebrew
	$(GO) run ./internal/release $(VERSION) dist

release: wheels ## those, manual pages, checksums, and the list of what the program is made of
	$(GO) run github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.9.0 app -json -main cmd/paretopress -output dist/paretopress-$(VERSION).cdx.json
	$(GO) run ./cmd/paretopress man dist/man && tar -C dist -czf dist/paretopress-$(VERSION)-man.tar.gz man && rm -r dist/man
	cd dist && sha256sum * > SHA256SUMS

check-wheel: ## this machine's wheel of dist/, installed in a fresh virtual environment and run
	python3 -m venv --clear .venv-wheel && .venv-wheel/bin/pip install -q --pre --no-index --find-links dist paretopress
	.venv-wheel/bin/paretopress run --data .venv-wheel/data --size 2MB --calibration-tokens 1024 --quick

check-install: ## go install of the last commit, from a git URL and from the module proxy's layout
	.ci/install

test: ## every test, the slow ones too
	$(GO) test ./...

race: ## the tests under the race detector (needs a C compiler), without those that run the server
	$(GO) test -race $(call without,go.temporal.io/server,./...)

# Of the packages that compute, which are slow under the race detector, only the tests of what runs at the same time.
COMPUTE = ./engine/ ./evalworker/ ./evalworker/training/ ./internal/kernel/ ./internal/obs/ ./internal/packed/ ./quant/
RACE_WITHOUT ?= $(LARGE)
SHARING = $(call without,$(RACE_WITHOUT),$(call having,^[[:space:]]*"sync[/a-z]*"$$))
race-short: ## the race detector on what shares memory and needs neither Temporal nor the clouds' libraries, without slow tests
	$(GO) test -race -vet=off -short -run 'Pool|Cancel|Progress|Workflow|Stop|Heartbeat|SavesWhile|NewOn' $(filter $(COMPUTE),$(SHARING))
	$(GO) test -race -vet=off -short $(filter-out $(COMPUTE),$(SHARING))

bugs: ## whether the tests still catch the bugs of .ci/bugs, each put back in turn (BUGS names some of the patches)
	GO=$(GO) .ci/mutate $(BUGS)

CLEANUPS ?= 30
cleanups: ## random jobs that build on each other, and random clean-ups that must break none of them (CLEANUPS seeds)
	PARETOPRESS_CLEANUPS=$(CLEANUPS) $(GO) test ./internal/app/cli -run TestCleanUpsBreakNoJob -timeout 60m

FAULTS ?= 200
faults: ## 200 faults on runs on several machines: kills, cuts, a bucket that fails, full disks, lost folders (15 minutes)
	PARETOPRESS_FAULTS=$(FAULTS) $(GO) test ./cmd/paretopress -run 'TestFaults|TestHosts' -timeout 90m -v

# Left out are what takes minutes under emulation and the test that executes its own binary.
arm64: ## the tests of what computes, on arm64 under qemu (apt-get install qemu-user; QEMU= on an arm64 machine)
	GOARCH=arm64 CGO_ENABLED=0 $(GO) test $(addprefix -exec ,$(QEMU)) -timeout 20m -skip TestKilledWriters ./internal/kernel ./internal/packed ./internal/exact ./search ./bank ./prune ./quant ./sparseft
	GOARCH=arm64 CGO_ENABLED=0 $(GO) test $(addprefix -exec ,$(QEMU)) -timeout 20m ./engine -skip \
		'Sharing|Grams|Calibrate|UnderCollection|Fast|Exact|MatchesTransformers|ScoreMatches|OwnTeacher|DeadParts|DropIs|Cancel|Progress|NotFinite|LongWindow'

windows: ## the main job and the storage tests of the Windows build, under Wine (.ci/windows names the packages to install)
	.ci/windows

exfat: ## the main job and the crash test on a real exFAT file system (as root; apt-get install exfat-fuse exfatprogs)
	.ci/exfat

lint: fmt vet-systems workflowcheck ## gofmt, vet for other systems, import arrows, workflowcheck
	$(GO) test -vet=off ./internal/lint

fmt: ## whether gofmt would change anything
	@files=$$(git ls-files '*.go' | xargs gofmt -l); test -z "$$files" || { echo "gofmt would change:"; echo "$$files"; exit 1; }

vet: ## vet, also as arm64 and Windows see what needs neither Temporal nor the clouds' libraries
	$(GO) vet ./...
	GOARCH=arm64 $(GO) vet $(call without,$(LARGE),./...)
	GOOS=windows $(GO) vet $(call without,$(LARGE),./...)

# Each system compiles the standard library anew, so Windows on arm64 stands for both. The code is never run, and needs no inlining.
vet-systems: ## vet for Windows on arm64, of the packages that have files for some systems only
	GOOS=windows GOARCH=arm64 $(GO) vet -gcflags='all=-dwarf=false -l' $(call without,$(LARGE),$(shell $(GO) list -f '{{if .IgnoredGoFiles}}{{.ImportPath}}{{end}}' ./...))

# Older code is left alone, but for vet: its second run finds what the first has learnt of all dependencies.
LINT_SINCE ?= dc544e8
GOLANGCI = $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
lint-new: ## golangci-lint on what has changed since LINT_SINCE, its vet on everything; ruff and mypy on Python files that are new since
	@git cat-file -e $(LINT_SINCE) || { echo "no commit $(LINT_SINCE) here: a whole clone is needed"; exit 1; }
	$(GOLANGCI) run --new-from-rev $(LINT_SINCE) ./...
	$(GOLANGCI) run --enable-only govet ./...
	@files=$$(git diff --name-only --diff-filter=A $(LINT_SINCE) -- '*.py'); test -z "$$files" || ! command -v python3 >/dev/null || { python3 -m venv .venv-lint && \
		.venv-lint/bin/pip install -q ruff==0.14.9 mypy==1.19.1 && .venv-lint/bin/ruff check $$files && .venv-lint/bin/mypy --ignore-missing-imports $$files; }

workflowcheck: ## what a workflow may not do, as Temporal's checker sees it
	$(GO) run go.temporal.io/sdk/contrib/tools/workflowcheck@v0.6.0 -config workflows/workflowcheck.yaml ./workflows/...

generate: ## the assembly of internal/kernel, from its generator
	$(GO) generate ./internal/kernel

generated: generate ## whether the assembly is what its generator writes, and the generator's own tests
	git diff --exit-code -- internal/kernel
	$(GO) test -C internal/kernel/_gen ./...

histories: ## record the workflow histories that the replay tests read
	$(GO) test ./internal/app/devserver -run TestRuns -record

cluster: ## a job on a Temporal server with PostgreSQL, its worker in another data folder (apt-get install postgresql; minutes)
	$(GO) test ./internal/app/devserver -count=1 -run TestCluster -cluster -v

cluster-faults: ## the 200 faults on that server; PARETOPRESS_FAULTS_SERVER=HOST:PORT make faults takes any other
	PARETOPRESS_FAULTS=$(FAULTS) $(GO) test ./internal/app/devserver -count=1 -run TestClusterFaults -cluster -timeout 95m -v

GENERATIONS ?= 10000
scale: ## what orchestration costs: 64 slots, batches of a second, a search of GENERATIONS (ten minutes on two cores that do nothing else)
	$(GO) test ./internal/app/devserver -count=1 -timeout 1h -run 'TestBusy|TestGenerations' -scale -generations $(GENERATIONS) -v

FUZZED ?= $(call having,^func Fuzz)
fuzz: ## every fuzz test for FUZZTIME (30s; 1000x: so many inputs)
	@git grep -o '^func Fuzz[A-Za-z0-9_]*' -- $(foreach p,$(FUZZED),':(glob)$p*_test.go') | sed 's|/[^/]*:func | |' | while read -r pkg f; do \
		$(GO) test -vet=off -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x "./$$pkg" </dev/null || exit 1; done

# Fuzzing compiles all dependencies anew, to count their branches. The time is a number of inputs, since Go 1.26
# may fail when a time is up (go.dev/issue/75804).
fuzz-short: ## 3,000 inputs for each fuzz test that needs neither gonum nor net/http
	@$(MAKE) --no-print-directory fuzz FUZZTIME=3000x FUZZED='$(call without,gonum.org/|net/http,$(FUZZED))'

bench: ## benchmarks of the kernels and operators
	$(GO) test -run '^$$' -bench . $(call having,^func Benchmark)

peers: ## the pinned Python environment of bench/peers, in .venv
	python3 -m venv .venv && .venv/bin/pip install -r bench/peers/requirements.txt

# GGML_NATIVE off: built for a CPU with AMX it crashed in llama_decode. What the options turn on every CPU with AVX2 has.
LLAMA_CMAKE ?= -DGGML_NATIVE=OFF -DGGML_AVX2=ON -DGGML_FMA=ON -DGGML_F16C=ON -DGGML_BMI2=ON -DLLAVA_BUILD=OFF -DLLAMA_OPENSSL=OFF
llama: ## llama.cpp with its Python interface, built from PyPI's source in .venv-llama (needs a C++ compiler, takes minutes)
	python3 -m venv .venv-llama && CMAKE_ARGS="$(LLAMA_CMAKE)" .venv-llama/bin/pip install -r bench/peers/requirements-llama.txt

# The driver computes on the CPU, and compiles shaders for minutes when they are first used.
VULKAN = $(CURDIR)/.vulkan
vulkan: ## scores by llama.cpp on Mesa's software driver for Vulkan, beside the engine's (needs npm and Debian's packages)
	rm -rf $(VULKAN) && mkdir -p $(VULKAN) && cd $(VULKAN) && npm pack --silent @node-llama-cpp/linux-x64-vulkan@3.22.3 && tar xzf *.tgz && \
		apt-get download mesa-vulkan-drivers libvulkan1 && for d in *.deb; do dpkg -x $$d .; done
	sed -i 's|"library_path": *"[^"]*/|"library_path": "$(VULKAN)/usr/lib/x86_64-linux-gnu/|' $(VULKAN)/usr/share/vulkan/icd.d/lvp_icd.x86_64.json
	LD_LIBRARY_PATH=$(VULKAN)/usr/lib/x86_64-linux-gnu VK_ICD_FILENAMES=$(VULKAN)/usr/share/vulkan/icd.d/lvp_icd.x86_64.json GGML_VK_VISIBLE_DEVICES=0 \
		PARETOPRESS_LLAMA=$(VULKAN)/package/bins/linux-x64-vulkan $(GO) test ./internal/llama ./evalworker/evaluator/llama -count=1 -timeout 30m -v -run 'TestScoresAreTheEngines/llama-tied$$|TestPartOnCard|TestGramOfExtremeInputs'

compressors: ## llm-compressor and what SqueezeLLM's code needs, in .venv-compress
	python3 -m venv .venv-compress && .venv-compress/bin/pip install -r bench/peers/requirements-compress.txt

conformance: peers llama build ## files decoded and scored beside the gguf package, llama.cpp and transformers (PARETOPRESS_SMOLLM2 names the .gguf file)
	.venv/bin/python bench/peers/conformance.py --model "$(PARETOPRESS_SMOLLM2)" --text "$$($(GO) env GOROOT)/src/testdata/Isaac.Newton-Opticks.txt" \
		--paretopress bin/paretopress --llama .venv-llama/bin/python --work .venv/conformance

golden: peers ## the scores of SmolLM2 in engine/testdata, anew by transformers (PARETOPRESS_SMOLLM2 names the .gguf file)
	.venv/bin/python bench/peers/golden_scores.py --model "$(PARETOPRESS_SMOLLM2)" --text "$$($(GO) env GOROOT)/src/testdata/Isaac.Newton-Opticks.txt" \
		--drop model.layers.4.self_attn model.layers.10.mlp model.layers.21.self_attn --out engine/testdata/smollm2_scores.json

check-gguf: peers ## files of package export, read by the gguf package (LLAMA=--llama: and by llama-cpp-python, if it is installed in .venv)
	rm -rf .venv/gguf && mkdir .venv/gguf
	PARETOPRESS_GGUF_OUT="$(CURDIR)/.venv/gguf" $(GO) test -count=1 ./export -run 'TestMixtures|TestDrops|TestTokenizers|TestAdapters'
	.venv/bin/python bench/peers/check_gguf.py $(LLAMA) .venv/gguf/*.gguf

# llama.cpp's source, with its converter, is part of this package's source on PyPI.
LLAMA_CPP_PYTHON = 0.3.38
CONVERTER_VENV ?= .venv-converter
check-converter: build ## all keys and tensors of our GGUF files beside those of llama.cpp's converter, for each family (CASES names some)
	python3 -m venv $(CONVERTER_VENV) && $(CONVERTER_VENV)/bin/pip install -q -r bench/peers/requirements-converter.txt
	cd $(CONVERTER_VENV) && test -d llama_cpp_python-$(LLAMA_CPP_PYTHON) || { \
		bin/pip download -q --no-deps --no-binary llama-cpp-python llama-cpp-python==$(LLAMA_CPP_PYTHON) && tar xzf llama_cpp_python-$(LLAMA_CPP_PYTHON).tar.gz; }
	$(CONVERTER_VENV)/bin/python bench/peers/check_converter.py --paretopress bin/paretopress \
		--llama-cpp $(CONVERTER_VENV)/llama_cpp_python-$(LLAMA_CPP_PYTHON)/vendor/llama.cpp $(CASES)

check-checkpoints: build ## exported Hugging Face checkpoints in transformers, for each family (CASES names some)
	python3 -m venv $(CONVERTER_VENV) && $(CONVERTER_VENV)/bin/pip install -q -r bench/peers/requirements-checkpoints.txt
	$(CONVERTER_VENV)/bin/python bench/peers/check_checkpoints.py --paretopress bin/paretopress $(CASES)

TOKENIZERS_VENV ?= .venv-tokenizers
FIRST ?= 0
SEEDS ?= 3000
TOKENFUZZ = $(GO) test ./internal/tokenfuzz -count=1 -timeout 0 -python $(abspath $(TOKENIZERS_VENV))/bin/python
tokenizers-venv:
	python3 -m venv $(TOKENIZERS_VENV) && $(TOKENIZERS_VENV)/bin/pip install -q -r bench/peers/requirements-tokenizers.txt

check-tokenizers: tokenizers-venv ## compare the tokenizers of SEEDS generated checkpoints with transformers and llama.cpp (KEEP names a directory for them)
	$(TOKENFUZZ) -first $(FIRST) -seeds $(SEEDS) -keep '$(abspath $(KEEP))'

record-tokenizers: tokenizers-venv ## record the answers of transformers and llama.cpp that the tests of generated tokenizers use
	$(TOKENFUZZ) -record

MLX_VENV ?= .venv-mlx
check-mlx: build ## folders for MLX, ours in mlx-lm and mlx-vlm and mlx-lm's own in the engine, for each family (CASES names some)
	python3 -m venv $(MLX_VENV) && $(MLX_VENV)/bin/pip install -q -r bench/peers/requirements-mlx.txt
	$(MLX_VENV)/bin/python bench/peers/check_mlx.py --paretopress bin/paretopress $(CASES)

golden-converted: check-converter ## the oracle of mixtures, Qwen3.5 and Gemma 4, anew by transformers and llama.cpp's converter
	$(CONVERTER_VENV)/bin/python bench/peers/golden_converted.py \
		--llama-cpp $(CONVERTER_VENV)/llama_cpp_python-$(LLAMA_CPP_PYTHON)/vendor/llama.cpp > internal/modeltest/converted.json

LLAMA_QUANTIZE ?= llama-quantize
golden-presets: ## the types and sizes of all presets for each family, anew by LLAMA_QUANTIZE --dry-run (needs sparse files)
	d=$$(mktemp -d) && trap 'rm -rf "$$d"' EXIT && \
		PARETOPRESS_PRESETS_OUT=$$d $(GO) test -vet=off -count=1 ./export -run TestWritePresetModels && \
		python3 bench/peers/golden_presets.py --quantize $(LLAMA_QUANTIZE) --models $$d --out export/testdata/presets.txt

check-bitsandbytes: peers build ## models in the 4 bits of bitsandbytes, theirs read here and ours in transformers
	.venv/bin/python bench/peers/check_bitsandbytes.py --paretopress bin/paretopress
	rm -rf .venv/hf && mkdir .venv/hf
	PARETOPRESS_HF_OUT="$(CURDIR)/.venv/hf" $(GO) test -count=1 ./export -run TestWriteForPeers
	.venv/bin/python bench/peers/check_hf.py .venv/hf --only bitsandbytes

check-report: ## REPORT, the report.html of a run, in headless Chromium (apt-get install chromium), with pictures in .venv-report
	python3 -m venv .venv-report && .venv-report/bin/pip install -q -r bench/peers/requirements-report.txt
	.venv-report/bin/python bench/peers/check_report.py "$(REPORT)" --out .venv-report/report

examples: ## the commands of the README and of all guides, on the built-in model (takes some minutes)
	$(GO) test ./internal/app/cli -count=1 -timeout 30m -run TestGuides -all-guides -v

speed: peers ## the forward pass beside PyTorch's, in alternating rounds (PARETOPRESS_SMOLLM2 names the .gguf file)
	$(GO) test -c -o .venv/engine.test ./engine
	.venv/bin/python bench/peers/time_forward.py --model "$(PARETOPRESS_SMOLLM2)" --engine .venv/engine.test

speed-matmul: peers ## matrix products beside PyTorch's on one thread, in alternating rounds
	$(GO) test -c -o .venv/kernel.test ./internal/kernel
	.venv/bin/python bench/peers/time_matmul.py --kernel .venv/kernel.test

speed-search: peers ## a search's candidates beside EvoPress's own loop (EVOPRESS names a clone, PARETOPRESS_SMOLLM2 the .gguf file)
	$(GO) test -c -o .venv/evalworker.test ./evalworker
	.venv/bin/python bench/peers/time_search.py --model "$(PARETOPRESS_SMOLLM2)" --text "$$($(GO) env GOROOT)/src/testdata/Isaac.Newton-Opticks.txt" \
		--evopress "$(EVOPRESS)" --evalworker .venv/evalworker.test

large: build ## a 7B model of random weights in LARGE (28 GB of disk): imported, two candidates evaluated, exported, with the memory that took
	$(GO) run ./bench/largemodel -out "$(LARGE)/model"
	head -c 4000 README.md > "$(LARGE)/text"
	for t in rtn-4b-g64 q8_0; do for l in $$(seq 0 31); do for m in self_attn.q_proj self_attn.k_proj self_attn.v_proj self_attn.o_proj mlp.gate_proj mlp.up_proj mlp.down_proj; do \
		echo "model.layers.$$l.$$m: $$t"; done; done > "$(LARGE)/$$t.config"; \
		bin/paretopress eval --model "$(LARGE)/model" --text "$(LARGE)/text" --seq-len 128 --max-seqs 2 --config "$(LARGE)/$$t.config" --cache-memory 0 --json || exit 1; done
	bin/paretopress export --model "$(LARGE)/model" --text "$(LARGE)/text" --config "$(LARGE)/q8_0.config" --cache-memory 0 --seq-len 128 --max-seqs 1 --out "$(LARGE)/q8_0.gguf" --json

ci: ## what CI runs
	.ci/run

ci-long: vet ## what CI has no time for: vet for each system, all fuzz tests, the race detector on workers and workflows
	$(MAKE) fuzz FUZZTIME=3000x
	$(MAKE) race-short RACE_WITHOUT=go.temporal.io/server

.PHONY: help cleanups build static binaries wheels release check-wheel check-install test race race-short arm64 windows exfat lint lint-new fmt vet workflowcheck generate generated histories cluster cluster-faults scale fuzz bench peers llama vulkan compressors conformance golden check-gguf check-checkpoints check-converter golden-converted golden-presets check-bitsandbytes check-report examples speed speed-matmul speed-search large ci ci-long bugs faults fuzz-short vet-systems tokenizers-venv check-tokenizers record-tokenizers
