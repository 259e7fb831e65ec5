# `make` lists the targets with the text after ##.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

SEEDS ?= 200
MEMBERSEEDS ?= 10
DISPATCHSEEDS ?= 16
HEALTHYSEEDS ?= 6
FUZZTIME ?= 15s
VERSION ?= # empty: the version comes from the go command and cli/belfry/version.txt

# Tools are installed outside the tree. The directory name has the version, so a new version is rebuilt.
GOLANGCI_VERSION := v2.16.0
GOVULNCHECK_VERSION := v1.11.0
CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/belfry
GOTESTSUM_VERSION := v1.13.0
GOLANGCI := $(CACHE)/golangci-lint-$(GOLANGCI_VERSION)/golangci-lint
GOTESTSUM := $(CACHE)/gotestsum-$(GOTESTSUM_VERSION)/gotestsum
ACTIONLINT_VERSION := v1.7.12
ACTIONLINT := $(CACHE)/actionlint-$(ACTIONLINT_VERSION)/actionlint
NFPM_VERSION := v2.49.1
NFPM := $(CACHE)/nfpm-$(NFPM_VERSION)/nfpm
CYCLONEDX_VERSION := v1.10.0
CYCLONEDX := $(CACHE)/cyclonedx-gomod-$(CYCLONEDX_VERSION)/cyclonedx-gomod

.PHONY: help
help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## (.*)/  \1|\2/' | column -t -s '|'

.PHONY: build
build: ## build a static binary into bin/belfry
	CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$(strip $(VERSION))" -o bin/belfry ./cli/belfry

# The tests and benchmarks build everything with Go's default flags, and so share compiled packages with
# each other and with `go install`. Any other flag, such as -trimpath, would compile all packages again.
BELFRY := bin/dev/belfry

.PHONY: dev
dev: ## build the binary that the tests and benchmarks use into bin/dev
	go build -o $(BELFRY) ./cli/belfry

# deploy/release.sh uses these tools.
export NFPM CYCLONEDX

.PHONY: release
release: $(NFPM) $(CYCLONEDX) ## build binaries, .deb and .rpm packages, checksums and SBOMs into dist; set VERSION and PLATFORMS to choose
	VERSION=$(strip $(VERSION)) deploy/release.sh dist

.PHONY: reproducible
reproducible: $(NFPM) $(CYCLONEDX) ## build the linux/amd64 release twice, with separate caches, and compare the results
	deploy/reproducible.sh

.PHONY: test-packages
test-packages: $(NFPM) $(CYCLONEDX) ## release tier: install, use, upgrade, remove and purge the .deb in a container
	deploy/packages/test.sh

$(NFPM):
	GOBIN=$(@D) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)

$(CYCLONEDX):
	GOBIN=$(@D) go install github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@$(CYCLONEDX_VERSION)

.PHONY: setup
setup: ## install what `make test` needs, or print how to install it
	@./setup.sh

# Each test target starts with this. It puts test data in shared memory if there is room, because a
# busy disk makes servers miss their timeouts. No test depends on data surviving a machine crash.
# When the tests end, it prints the figures that they have reported (see internal/testutil/timing).
define test-env
room=$$(df --output=avail /dev/shm 2>/dev/null | tail -n 1) || room=0; \
if ((room > 8000000)) && dir=$$(mktemp -d /dev/shm/belfry-XXXXXX); then \
	export GOTMPDIR="$${GOTMPDIR:-$${TMPDIR:-/tmp}}" TMPDIR="$$dir"; \
	cp "$$(type -P true)" "$$dir" && "$$dir/true" 2>/dev/null || export TMPDIR="$$GOTMPDIR"; \
else \
	dir=$$(mktemp -d); \
fi; \
export BELFRY_FIGURES="$$dir/figures"; \
trap '[[ ! -s $$BELFRY_FIGURES ]] || sort -s -k 1,1 "$$BELFRY_FIGURES" | sed "s/^/figure: /"; rm -rf "$$dir"' EXIT
endef

# The compiler, the linker, the linters and the tests use less CPU time if they collect garbage less
# often. The benchmarks and the tests of real processes keep belfry's own setting.
dev short test test-others test-race test-heavy simulate lint lint-others: export GOGC ?= 400

# A test's name decides its tier. See CONTRIBUTING.md.
RELEASE_TESTS := ^TestRelease_
HEAVY_TESTS := ^TestHeavy_
USUAL_TESTS := -skip '$(RELEASE_TESTS)|$(HEAVY_TESTS)'
RELEASE_TIER := -run '$(RELEASE_TESTS)'

# The timeout only detects a hang. Go's default of 10 minutes is too short, because a large package
# can take that long while the other CI stages share the processors.
HANG_TIMEOUT := -timeout 25m

# The release tier runs some targets at the lowest priority, so they may get almost no CPU time for hours.
BACKGROUND_TIMEOUT := -timeout 3h

# gotestsum lists failed and skipped tests at the end. `make lint` runs vet.
RUN_TESTS := $(GOTESTSUM) --format standard-quiet -- -vet=off -shuffle=on -parallel 4 $(HANG_TIMEOUT)

# go test succeeds if its pattern matches no test. This filter of its output fails instead.
FAIL_WITHOUT_TESTS := awk '{ print } /no tests to run|no test files/ { missing = 1 } END { exit missing }'

# tested PATTERNS lists the packages of the root module that match and have tests.
tested = $(patsubst github.com/belfry-io/belfry/%,./%,$(shell go list -f '{{ if or .TestGoFiles .XTestGoFiles }}{{ .ImportPath }}{{ end }}' $(1)))

# packages-with DIR,PREFIX lists the packages of the module in DIR that have tests with that prefix.
packages-with = $(shell cd $(1) && go list -f '{{ .Dir }}' ./... | while read -r dir; do \
	! grep -qs '^func $(2)' "$$dir"/*_test.go || echo "$$dir"; done | sed "s|^$$PWD|.|")

BACKENDS := ./backend/etcd ./backend/raft ./backend/redis
MAIN = $(call tested,./backend/... ./core/...)

# The goroutines of a pod and of a store meet in these packages. With RACE=1, their usual tests run with
# the race detector. The release tier runs all other tests with it.
CONCURRENT := $(BACKENDS) ./backend/memory ./core/internal/pod ./core/internal/runner ./core/internal/storeio
RACED := $(if $(RACE),$(CONCURRENT))

.PHONY: short
short: ## the usual tests that need no server
	@$(test-env); go test -short -vet=off $(HANG_TIMEOUT) $(USUAL_TESTS) ./...

.PHONY: test
test: export BELFRY_REQUIRE ?= redis,etcd
test: setup dev $(GOTESTSUM) ## the engine, the stores on real Redis, etcd and Raft, and a short four-pod run; RACE=1 adds the race detector
ifdef RACE
	@./setup.sh --race
	@$(test-env); $(RUN_TESTS) $(USUAL_TESTS) -p 4 -race $(RACED)
endif
	@$(test-env); $(RUN_TESTS) $(USUAL_TESTS) -p 4 $(filter-out $(RACED),$(MAIN))
	$(BELFRY) demo --every 1s --for 5s --wait 2m --http ""

.PHONY: test-others
test-others: setup $(GOTESTSUM) ## CI tier: the other packages of the root module, such as the CLI
	@$(test-env); $(RUN_TESTS) $(USUAL_TESTS) -p 4 $(filter-out $(MAIN),$(call tested,./...))

.PHONY: test-system
test-system: setup $(GOTESTSUM) ## CI tier: the module test, such as the manual's examples and the browser smoke test
	@$(test-env); cd test; $(RUN_TESTS) $(USUAL_TESTS) -p 2 ./...

.PHONY: test-release
test-release: ## the whole release tier; needs root and a Docker Engine
	@.ci/release

.PHONY: test-race
test-race: $(GOTESTSUM) ## release tier: the race detector on the tests of the root module that the CI tier runs without it
	@./setup.sh --race
	@$(test-env); $(RUN_TESTS) $(USUAL_TESTS) -race -p 2 -timeout 60m $(filter-out $(CONCURRENT),$(call tested,./...))

.PHONY: test-heavy
test-heavy: $(GOTESTSUM) ## release tier: the long tests in one process, with the race detector
	@./setup.sh --race
	@$(test-env); $(RUN_TESTS) -run '$(HEAVY_TESTS)' -race -p 2 $(BACKGROUND_TIMEOUT) $(call packages-with,.,TestHeavy_)

# These tests only measure memory, so they run with the other tests of large sizes.
MEMORY_TESTS := ^TestRelease_(Heap|Memory)Of

.PHONY: test-topologies
test-topologies: $(GOTESTSUM) ## release tier: other server versions and topologies, with the race detector
	@./setup.sh --race
	@$(test-env); $(RUN_TESTS) $(RELEASE_TIER) -skip '$(MEMORY_TESTS)' -race -p 2 $(BACKENDS)

# This test needs minutes of CPU time, so .ci/release runs it with the simulations.
WEEK_TEST := ^TestRelease_HealthyWeek

.PHONY: test-week
test-week: ## release tier: a simulated week of normal operation raises no alert
	go test -vet=off $(BACKGROUND_TIMEOUT) ./cli -run '$(WEEK_TEST)' | $(FAIL_WITHOUT_TESTS)

# These tests use large sizes or judge other processes, so the race detector would only delay them.
.PHONY: test-long
test-long: setup $(GOTESTSUM) ## release tier: the other long and large tests of the root module
	@$(test-env); $(RUN_TESTS) $(RELEASE_TIER) -skip '$(WEEK_TEST)' -p 2 $(filter-out $(BACKENDS),$(call packages-with,.,TestRelease_))
	@$(test-env); $(RUN_TESTS) -run '$(MEMORY_TESTS)' ./backend/raft ./backend/redis | $(FAIL_WITHOUT_TESTS)

.PHONY: test-faults
test-faults: setup $(GOTESTSUM) ## release tier: faults, migrations, the dashboard, stored data and the upgrade from the latest release, on real processes
	@$(test-env); cd test; $(RUN_TESTS) $(RELEASE_TIER) -p 1 -timeout 60m $(call packages-with,test,TestRelease_)

.PHONY: test-one
test-one: ## the top-level test TEST of PACKAGE with the race detector, such as PACKAGE=./backend/redis TEST=TestContract
	@$(test-env); go test -C $(PACKAGE) -race -vet=off -count=1 -parallel 3 $(HANG_TIMEOUT) -run '^$(TEST)$$' . | $(FAIL_WITHOUT_TESTS)

$(GOTESTSUM):
	GOBIN=$(@D) go install gotest.tools/gotestsum@$(GOTESTSUM_VERSION)

.PHONY: test-postgres
test-postgres: ## release tier: the PostgreSQL example module, with the race detector
	cd examples/postgres && go test -vet=off -race -shuffle=on $(HANG_TIMEOUT) ./...

.PHONY: test-manifests
test-manifests: ## release tier: the Helm chart and the Kubernetes manifests
	go test -C deploy/helm -vet=off -count=1 .
	go test -C deploy/kubernetes -vet=off .

.PHONY: generate
generate: ## regenerate the RPC client, and the reference pages of the fields and the CLI
	go generate ./internal/rpc
	go test -vet=off ./internal/base/jobfield ./cli -run '^Test(Fields|CLI)Reference$$' -update

.PHONY: test-fields
test-fields: ## the part of `make short` that checks that each job and task field is handled everywhere
	go test -vet=off -run '^TestFields' ./internal/base/jobfield ./core ./core/internal/jobdef ./jobfile ./web ./cli/internal/fieldflag | $(FAIL_WITHOUT_TESTS)

.PHONY: manifests
manifests: ## generate the manifests in deploy/kubernetes from the Helm chart
	go test -C deploy/helm -vet=off -count=1 -run '^TestManifestsAreCurrent$$' . -update

LINT := $(GOLANGCI) run --allow-serial-runners
MODULES := $(patsubst %/go.mod,%,$(wildcard */go.mod */*/go.mod */*/*/go.mod))

.PHONY: lint
lint: $(GOLANGCI) $(ACTIONLINT) ## CI tier: check the workflows, and that the root module and the module test are tidy and pass .golangci.yaml
	$(ACTIONLINT) .github/workflows/*.yml
	$(GOLANGCI) config verify
	for module in . test; do (cd $$module && go mod tidy -diff && $(LINT) ./...); done

# The other modules have large dependencies, and the simulations' build tag compiles the engine again.
.PHONY: lint-others
lint-others: $(GOLANGCI) ## release tier: the same for the simulations and the other modules, and the checksums of all dependencies
	for module in . $(MODULES); do go -C $$module mod verify; done
	for module in $(filter-out test,$(MODULES)); do (cd $$module && go mod tidy -diff && $(LINT) ./...); done
	$(LINT) --build-tags belfrysim ./core/... ./backend/raft/...
	cd test && $(LINT) --build-tags belfrysim ./sim ./migration

GOLANGCI_PACKAGE := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION)
ACTIONLINT_PACKAGE := github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT_VERSION)

# With -n, go install downloads the modules and only prints the build commands, which sed drops.
.PHONY: lint-downloads
lint-downloads: ## download the modules of the linters that are not installed, without building them
	test -x $(GOLANGCI) || go install -n $(GOLANGCI_PACKAGE) 2>&1 | sed -n '/^go: /p'
	test -x $(ACTIONLINT) || go install -n $(ACTIONLINT_PACKAGE) 2>&1 | sed -n '/^go: /p'

$(ACTIONLINT):
	GOBIN=$(@D) go install $(ACTIONLINT_PACKAGE)

.PHONY: fmt
fmt: $(GOLANGCI) ## format the code as the linters require
	$(GOLANGCI) fmt ./...
	cd test && $(GOLANGCI) fmt ./...

# golangci-lint is built from source, so that it uses the same Go version as the code that it checks.
$(GOLANGCI):
	GOBIN=$(@D) go install $(GOLANGCI_PACKAGE)

.PHONY: vuln
vuln: ## check belfry's dependencies against the Go vulnerability database
	go run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION) ./...

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (15s)
	@grep -rHoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . | sort | while IFS=: read -r file name; do \
		echo "fuzz $$(dirname "$$file") $${name#func }"; \
		go test -run '^$$' -fuzz "^$${name#func }\$$" -fuzztime $(FUZZTIME) "./$$(dirname "$$file")"; \
	done

.PHONY: simulate
simulate: ## simulate SEEDS (200) random clusters, MEMBERSEEDS (10) Raft clusters, DISPATCHSEEDS (16) task workloads, HEALTHYSEEDS (6) broken parts and SEEDS migrations
	go test -C test -tags belfrysim -vet=off -timeout 30m ./sim -skip '$(RELEASE_TESTS)|^Test(Dispatch|HealthyWork)$$' -seeds=$(SEEDS) -raft=$(MEMBERSEEDS)
	go test -C test -tags belfrysim -vet=off -timeout 30m ./sim -run '^TestDispatch$$' -seeds=$(DISPATCHSEEDS)
	go test -C test -tags belfrysim -vet=off -timeout 30m ./sim -run '^TestHealthyWork$$' -seeds=$(HEALTHYSEEDS)
	go test -C test -tags belfrysim -vet=off -timeout 30m ./migration -run '^TestSimulation$$' -seeds=$(SEEDS)

.PHONY: test-broken
test-broken: ## release tier: break the rules of the engine one at a time, and check that the tests notice
	go test -tags belfrysim -vet=off $(BACKGROUND_TIMEOUT) ./core/internal/step ./core/internal/dispatch -run '^TestRelease_(StepBrokenRules|BrokenDispatchScripts)$$' | $(FAIL_WITHOUT_TESTS)
	go test -C test -tags belfrysim -vet=off $(BACKGROUND_TIMEOUT) ./sim ./migration -run '^TestRelease_Broken'

.PHONY: test-scenarios
test-scenarios: ## release tier: the simulations' long scenarios
	go test -C test -tags belfrysim -vet=off $(BACKGROUND_TIMEOUT) ./sim $(RELEASE_TIER) -skip '^TestRelease_Broken' -seeds=8

.PHONY: soak
soak: ## simulate 1,000 clusters of each kind with long faults; takes about two hours
	go test -C test -tags belfrysim -timeout 6h ./sim -run '^Test(Sim|Raft)$$' -seeds=1000 -raft=1000 -dur=120s -v

SOAK ?= 10m

.PHONY: soak-pods
soak-pods: ## check two pods for leaks during SOAK (10m), with jobs that fail, hang and fork; needs root
	go test -C test -count=1 -timeout 3h -v ./faults -run '^TestSoakPods$$' -args -soak $(SOAK)

SOAK_TASKS ?= 1000000

.PHONY: soak-tasks
soak-tasks: ## pass SOAK_TASKS (1000000) tasks through four pods on Redis while pods are killed, and check that the store shrinks
	go test -C test -count=1 -timeout 1h -v ./faults -run '^TestSoakTasks$$' -args -tasks $(SOAK_TASKS)

NEMESIS ?= redis|redis-cluster|etcd|raft
NEMESIS_FOR ?= 10m
NEMESIS_SEED ?= 1
NEMESIS_PODS ?= 4

.PHONY: nemesis
nemesis: ## inject random, overlapping faults for NEMESIS_FOR (10m) with NEMESIS_SEED (1) into the backends that match NEMESIS (all); needs root
	@$(test-env); BELFRY_REQUIRE=redis,etcd,root,netns go test -C test -vet=off -count=1 -parallel 4 -timeout 0 -v ./faults \
		-run '^TestRelease_Nemesis$$/^($(NEMESIS))$$' -args -nemesis-for $(NEMESIS_FOR) -nemesis-seed $(NEMESIS_SEED) -nemesis-pods $(NEMESIS_PODS)

FAULTS ?= .

.PHONY: faults
faults: ## inject the faults that match FAULTS (all) and update test/faults/README.md; takes half an hour
	go test -C test -count=1 -timeout 90m -v ./faults -run '^TestRelease_Faults$$/./$(FAULTS)' -args -together 2 -table README.md

# The etcd server and the other schedulers that the benchmark uses.
ETCD := bin/dev/etcd
PEERS := bin/dev/belfry-peers

BENCH_BACKENDS ?= redis-always,etcd:3,raft:3,redis
BENCH_PEERS ?= gocron@redis-always,asynq@redis-always,river,go-quartz,asynq
BENCH_TASKS ?= 25000

# These workloads do not run in memory, and some need a server that the benchmark has started.
STARTED_WORKLOADS := network,submit=40000,drain=40000,enqueue=3000,batch=40000,size=40000
BENCH_WORKLOADS ?= $(if $(findstring ://,$(BENCH_BACKENDS))$(filter memory,$(BENCH_BACKENDS)),,$(STARTED_WORKLOADS))

# BENCH_SECONDS is an optional time limit for `make bench`. Installing and building count towards it, but
# only up to a third, so that a slow download cannot take the time that the backends need.
.PHONY: bench
bench: COMPARE_FLAGS ?= --daily --arrival boundary --for 3s --jobs 25000 --limits 0s --find-ceiling \
	--task-workloads "$(BENCH_WORKLOADS)" --task-pods 1 --task-repeat 3 --brief
bench: ## compare BENCH_BACKENDS and other schedulers (BENCH_PEERS); writes a report and a chart to bin/bench; takes 30 minutes
	@$(MAKE) --no-print-directory bench-tools; \
	$(if $(findstring river,$(BENCH_PEERS)),./setup.sh --only postgresql;) \
	limit=$(or $(BENCH_SECONDS),0); setup=$$((SECONDS < limit / 3 ? SECONDS : limit / 3)); \
	BELFRY_ETCD=$(ETCD) BELFRY_PEERS=$(PEERS) $(BELFRY) bench compare --start --backends $(BENCH_BACKENDS) --peers "$(BENCH_PEERS)" \
		--tasks $(BENCH_TASKS) $(COMPARE_FLAGS) --within $$((limit - setup))s --dir bin/bench; \
	echo; echo "All results and notes: $(BELFRY) bench report bin/bench/report.json"

QUICK_BACKENDS ?= redis-always,etcd:3,raft:3

.PHONY: bench-quick
bench-quick: bench-servers ## compare Redis, etcd and Raft (QUICK_BACKENDS) in one table; takes two minutes after the build
	@BELFRY_ETCD=$(ETCD) $(BELFRY) bench compare --start --backends $(QUICK_BACKENDS) --brief --dir bin/bench-quick \
		--daily --arrival boundary --repeat 1 --warmup 1s --for 2s --limits 0s --tasks 10000 --task-workloads network=200

TASKS_BACKENDS ?= redis,redis-aof,etcd:3,raft:3
TASKS_WORKLOADS ?= mixed,submit,drain,enqueue,batch,size,expiry,overload,wait-small,wait-usual,busy-plain,busy-tenants,busy-limit,busy-ordered,group-reads,network,cost-4,cost-40,cost-120
TASKS_PEERS ?= asynq,river,nats
TASKS_SIZE ?=
TASKS_FLAGS ?=

NATS_VERSION := v2.15.4
NATS := $(CACHE)/nats-server-$(NATS_VERSION)/nats-server

# without ITEM,LIST removes ITEM from a comma-separated list, and appends the optional third argument to the other items.
comma := ,
without = $(subst $() ,$(comma),$(addsuffix $(3),$(filter-out $(1),$(subst $(comma), ,$(2)))))

# tasks-flags DEFAULTS returns TASKS_FLAGS and the defaults that it does not set, because belfry rejects a repeated flag.
tasks-flags = $(filter-out $(addsuffix =%,$(subst =, ,$(TASKS_FLAGS))),$(1)) $(TASKS_FLAGS)

NAMED_WORKLOADS = $(call without,mixed,$(TASKS_WORKLOADS),$(addprefix =,$(TASKS_SIZE)))
COMPARE_TASKS = PATH="$(dir $(NATS)):$$PATH" BELFRY_ETCD=$(ETCD) BELFRY_PEERS=$(PEERS) $(BELFRY) bench compare --start \
	--backends $(TASKS_BACKENDS) --repeat 0 --limits 0s

.PHONY: bench-tasks
bench-tasks: bench-tools $(if $(findstring nats,$(TASKS_PEERS)),$(NATS)) ## run TASKS_WORKLOADS with TASKS_SIZE tasks on TASKS_BACKENDS and TASKS_PEERS; writes reports to bin/bench-tasks
ifneq ($(findstring mixed,$(TASKS_WORKLOADS)),)
	$(COMPARE_TASKS) --peers "$(call without,nats,$(TASKS_PEERS))" --tasks $(or $(TASKS_SIZE),$(BENCH_TASKS)) \
		$(call tasks-flags,--for=3s --dir=bin/bench-tasks)
endif
ifneq ($(NAMED_WORKLOADS),)
	$(COMPARE_TASKS) --peers "$(call without,river,$(TASKS_PEERS))" --task-workloads $(NAMED_WORKLOADS) \
		$(call tasks-flags,--pods=1 --warmup=3s --for=1m --dir=bin/bench-tasks/workloads)
endif

$(NATS):
	GOBIN=$(@D) go install github.com/nats-io/nats-server/v2@$(NATS_VERSION)

SCALE_BACKEND ?= redis
SCALE_JOBS ?= 1000000
SCALE_PHASES ?= load,requests,outage,burst
SCALE_FLAGS ?=

.PHONY: bench-scale
bench-scale: ## measure SCALE_PHASES with SCALE_JOBS (1000000) jobs on SCALE_BACKEND (redis; redis-cluster, raft, etcd); writes a report to bin/bench-scale
	BELFRY_REQUIRE=redis,etcd go test -C test -vet=off -count=1 -timeout 2h -v ./scale -run '^TestScale$$' \
		-args -backend $(SCALE_BACKEND) -jobs $(SCALE_JOBS) -phases $(SCALE_PHASES) $(SCALE_FLAGS)

.PHONY: bench-archive
bench-archive: ## measure the archive with a job that prints 1 GB, with 100,000 one-line runs, and with 100 ms of S3 latency
	BELFRY_REQUIRE=redis go test -C test -vet=off -count=1 -timeout 30m -v ./archive -run '^Test(LargeLog|Release_ManyRuns|Release_SlowLog)$$' \
		-args -bytes 1000000000 -runs 100000 -lines 160 -latency 100ms

AGAINST ?= HEAD

.PHONY: bench-against
bench-against: COMPARE_FLAGS ?= --jobs 25000 --for 3s --limits 500ms --find-ceiling --ceiling-arrival boundary --take-over --stall 2s
bench-against: BENCH_SECONDS ?= 1140
bench-against: bench-tools ## compare this tree with the revision AGAINST in alternating runs; writes a report to bin/bench-against
	@dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; old="$(CURDIR)/$(BELFRY)-$(AGAINST)"; \
	git archive $(AGAINST) | tar -x -C "$$dir"; \
	go build -C "$$dir" -o "$$old" ./cli/belfry; \
	BELFRY_ETCD=$(ETCD) $(BELFRY) bench compare --start --against "$$old" --backends $(BENCH_BACKENDS) \
		$(COMPARE_FLAGS) --within $(BENCH_SECONDS)s --dir bin/bench-against

.PHONY: bench-servers
bench-servers: dev
	go -C test/etcdserver build -o $(CURDIR)/$(ETCD) .
	@./setup.sh --only redis-server

.PHONY: bench-tools
bench-tools: bench-servers ## build or install what the benchmark needs: belfry, etcd, redis-server and the other schedulers
	go -C bench/peers build -o $(CURDIR)/$(PEERS) .

BENCH_BACKEND ?= redis
BENCH_FLAGS ?= --pods 4 --jobs 1000 --every 1s --for 30s

.PHONY: bench-one
bench-one: dev ## four pods and 1,000 triggers a second on BENCH_BACKEND (redis; etcd, raft, memory), with BENCH_FLAGS
	$(BELFRY) bench --backend $(BENCH_BACKEND) $(BENCH_FLAGS)

.PHONY: bench-idle
bench-idle: dev ## measure the idle cost of three pods with 1,000 jobs on BENCH_BACKEND
	$(BELFRY) bench --start --backend $(BENCH_BACKEND) --pods 3 --jobs 1000 --for 1s --idle 30s

.PHONY: bench-pages
bench-pages: dev ## measure the cost of 50 open dashboard pages with 10,000 jobs and 1,000 triggers a second on BENCH_BACKEND
	$(BELFRY) bench --start --backend $(BENCH_BACKEND) --pods 4 --jobs 10000 --every 10s --spread --for 1m --pages 50

PEERS_FLAGS ?= --pods 4 --jobs 1000 --every 1s --for 10s

.PHONY: bench-peers
bench-peers: ## run the benchmark workload on other Go schedulers, with PEERS_FLAGS
	go run -C bench/peers . $(PEERS_FLAGS)

.PHONY: test-peers
test-peers: ## release tier: the benchmark module for other schedulers
	cd bench/peers && go test -vet=off -shuffle=on $(HANG_TIMEOUT) ./...

.PHONY: microbench
microbench: ## benchmark the hot functions and the Redis script, with allocation counts
	go test -run '^$$' -bench . -benchmem ./core/... ./backend/...

.PHONY: images
images: ## pull or build the images that the container tests need
	compose/images.sh redis etcd raft

.PHONY: compose-etcd
compose-etcd: ## the four-pod test on etcd, in containers
	compose/test.sh etcd

.PHONY: compose-raft
compose-raft: ## the four-pod test on embedded Raft, in containers
	compose/test.sh raft

.PHONY: compose-redis
compose-redis: ## the four-pod test on Redis, in containers
	compose/test.sh redis

.PHONY: compose-migration
compose-migration: ## move the four-pod workload from Raft to Redis, to etcd and back, in containers
	compose/migration/test.sh
