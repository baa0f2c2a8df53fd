# The build needs only Go and make.
GO       ?= go
GOFLAGS  += -buildvcs=false -trimpath
export GOFLAGS GOTOOLCHAIN = local
VERSION  ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS  := -s -w -X main.buildVersion=$(VERSION)

.DEFAULT_GOAL := help
.PHONY: help build run cluster bench targets targets-page scale scale-page test race fuzz lint loadtest interop neighbours proxy-latency conformance portal proto translations release-check clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 15

build: ## build bin/keyraft, and bin/keyraft-signer for external signers
	@mkdir -p bin
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/keyraft ./cmd/keyraft
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/keyraft-signer ./cmd/keyraft-signer

run: build ## start one node in ./keyraft-data; Ctrl-C stops it and keeps the data
	@./bin/keyraft server --dev

cluster: build ## run a timed demo with three local nodes and a gateway
	@$(GO) run ./cmd/demo -bin bin/keyraft

# Extra flags, such as CHAOS="-for 3h -seed 7 -record docs/reliability/chaos.jsonl". bin/chaos -help lists them.
CHAOS ?=

.PHONY: chaos chaos-replay bin/chaos
bin/chaos:
	CGO_ENABLED=0 $(GO) build -tags faults -ldflags '$(LDFLAGS)' -o bin/keyraft-faults ./cmd/keyraft
	CGO_ENABLED=0 $(GO) build -ldflags '-X main.commit=$(VERSION)' -o bin/chaos ./internal/e2e/chaos

chaos: bin/chaos ## run real clusters under random faults for 5 minutes and check the invariants (Linux)
	bin/chaos $(CHAOS)

chaos-replay: bin/chaos ## replay the schedules of faults that once broke an invariant (Linux)
	KEYRAFT_CHAOS=$(CURDIR)/bin $(GO) test -count=1 -timeout 60m -v -run '^TestReplay' ./internal/e2e/chaos

.PHONY: upgrade-test upgrade-data
upgrade-test: build ## upgrade a cluster of the last release under load; builds that release from the Git history
	KEYRAFT_UPGRADE=$(CURDIR)/bin/keyraft $(GO) test -count=1 -timeout 30m -v -run '^TestU1RollingUpgrade$$' ./internal/e2e/upgrade

upgrade-data: ## record a data folder and a backup of the release TAG as test data (Linux)
	@test -n "$(TAG)" || { echo "name the release, such as: make upgrade-data TAG=v1.0.0"; exit 2; }
	KEYRAFT_RECORD=$(TAG) $(GO) test -count=1 -timeout 30m -run '^TestRecordRelease$$' ./internal/e2e/upgrade

# Extra flags for the benchmark suite, such as BENCH="-rounds 7 -for 5s" or BENCH="-only jwt".
BENCH ?=
RUNBENCH = KEYRAFT_COMMIT=$$(git rev-parse --short HEAD 2>/dev/null) $(GO) run ./internal/bench/suite

.PHONY: bin/bench
bin/bench: build
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/ceiling ./internal/bench/ceiling
	CGO_ENABLED=0 $(GO) test -c -trimpath -o bin/ ./tokens ./cluster/logstore ./gateway ./fsm ./server

# The page is generated from the JSON files. After a short or filtered run, it is written to build/.
bench: bin/bench ## run the benchmarks and write build/bench.json and docs/performance.md; BASE=binary compares two builds instead
ifdef BASE
	$(RUNBENCH) -base $(BASE) -out build/compare.json $(BENCH)
else
	$(RUNBENCH) $(BENCH)
	$(RUNBENCH) -doc docs/performance.md -scale build/scale.json
endif

targets: bin/bench ## measure only the table of targets and put it into docs/performance.md; BASE=the binary of commit 18cc050
	@test -n "$(BASE)" || { echo "set BASE to the binary of commit 18cc050"; exit 2; }
	$(RUNBENCH) -base $(BASE) -out build/compare.json -only targets $(BENCH)
	$(MAKE) targets-page

targets-page: ## write the table of targets again, from build/compare.json or else from the published results
	$(RUNBENCH) -doc docs/performance.md -targets $(firstword $(wildcard build/compare.json) docs/performance/targets.json)

scale: bin/bench ## measure rate, latency and memory with growing numbers of clients, tokens, revocations, gateways, connections
	$(RUNBENCH) -scale build/scale.json $(BENCH)

scale-page: ## put only the curves of build/scale.json into docs/performance.md, such as after BENCH="-only 'connections|gateways'"
	$(RUNBENCH) -doc docs/performance.md -curves build/scale.json

test: ## run all tests that need only Go; the others are skipped
	$(GO) vet ./...
	$(GO) test -timeout 30m ./...

race: ## run the tests with the race detector
	$(GO) test -race ./...

# Seconds for each fuzz function.
FUZZ ?= 10
fuzz: ## run every fuzz function for FUZZ seconds
	@$(GO) test -list '^Fuzz' ./... | awk '/^Fuzz/{f[n++]=$$1} /^ok/{for(i=0;i<n;i++) print $$2, f[i]; n=0}' | \
	while read -r pkg name; do echo "$$pkg $$name"; $(GO) test -run '^$$' -fuzz "^$$name$$" -fuzztime $(FUZZ)s -fuzzminimizetime 1x "$$pkg" || exit 1; done

# Extra flags, such as SIM="-for 1h -record docs/reliability/simulation.jsonl"; SIM=-help lists them.
SIM ?=
.PHONY: simulate mutants
simulate: ## run seeded histories of faults on simulated clusters and check the invariants; a minute by default
	$(GO) run ./internal/sim/simulate $(SIM)

mutants: ## put known defects back, one at a time, and check that the simulation finds each
	$(GO) run ./internal/sim/simulate -mutants all $(SIM)

lint: ## run golangci-lint from the tools module
	cd tools && GOFLAGS= $(GO) build -o ../bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	GOFLAGS=-trimpath bin/golangci-lint run ./...

# These targets always run, because go build detects whether they are up to date.
.PHONY: bin/k6 bin/loadtest
bin/k6:
	cd tools && GOFLAGS= $(GO) build -o ../bin/k6 go.k6.io/k6

bin/loadtest:
	$(GO) build -o bin/loadtest ./internal/bench/k6run

loadtest: build bin/k6 bin/loadtest ## run the k6 scripts briefly against three nodes; writes build/loadtest.html
	@bin/loadtest

NPM_CI = npm ci --engine-strict --ignore-scripts --no-audit --no-fund
# test/mcp brings its own Node, so the machine's Node may be older than its packages require.
interop: ## test a browser, client libraries and the MCP SDKs against a server (needs npm and chromium)
	@if command -v npm >/dev/null; then for suite in browser clients; do (cd test/$$suite && $(NPM_CI)) || exit 1; done; \
	cd test/mcp && $(NPM_CI) --no-engine-strict; \
	else echo "no npm: the suites in JavaScript skip"; fi
	KEYRAFT_INTEROP=1 $(GO) test -count=1 -timeout 60m ./test

# The guide pages to test: all, light (the pages that CI tests), or names such as ONLY=nginx,caddy.
ONLY ?= all
neighbours: ## run the guides in docs/neighbours against the real programs; updates docs/neighbours.md
	cd test/neighbours && KEYRAFT_NEIGHBOURS=$(ONLY) $(GO) test -count=1 -timeout 2h -run '^TestGuide' -update

ROUNDS ?= 15
proxy-latency: ## compare nginx, Traefik, Caddy and Envoy asking the gateway with the same proxies asking an empty responder
	cd test/neighbours && KEYRAFT_NEIGHBOURS=$(ONLY) KEYRAFT_LATENCY_ROUNDS=$(ROUNDS) $(GO) test -count=1 -timeout 30m -run '^TestMeasureProxyLatency$$'

# Extra flags, such as CONFORMANCE="-plans fapi2 -java /opt/jdk21/bin/java".
CONFORMANCE ?=
conformance: build ## run the OpenID Foundation's certification plans; SUITE=folder of the built suite; updates docs/conformance.md
	$(GO) run ./test/conformance -suite "$(SUITE)" -doc docs/conformance.md -commit $(VERSION) $(CONFORMANCE)

portal: ## rebuild the web portal from its sources (needs npm)
	cd web/portal && $(NPM_CI) && npm run build

proto: ## regenerate the protobuf code (needs protoc, Debian: protobuf-compiler libprotobuf-dev)
	@mkdir -p bin
	$(GO) build -o bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
	$(GO) build -o bin/protoc-gen-kinds ./cmd/protoc-gen-kinds
	GOBIN=$(CURDIR)/bin GOFLAGS= $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	PATH=$(CURDIR)/bin:$$PATH protoc -I . --kinds_out=. --go_out=. --go_opt=module=github.com/keyraft/keyraft \
		--go-grpc_out=. --go-grpc_opt=module=github.com/keyraft/keyraft \
		fsm/state/*.proto fsm/command/*.proto cluster/peer/peer.proto keymanagers/plugin/plugin.proto

translations: ## list missing and stale translations
	@$(GO) run ./cmd/translations

release-check: ## fail if a translation is missing or stale; run it before a release
	$(GO) run ./cmd/translations -strict
	KEYRAFT_RELEASE=1 $(GO) test -run '^TestOpenAPI$$' ./server/apitest

# cosign's private key: a file outside the repository, or a KMS address. COSIGN_PASSWORD holds its password.
RELEASE_KEY ?=
# Builds only some platforms, such as PLATFORMS=linux/amd64.
PLATFORMS ?=
RELEASE_TOOLS ?= $(CURDIR)/build/release-tools
WITH_TOOLS = PATH="$(RELEASE_TOOLS)/bin:$$PATH" CGO_ENABLED=0

.PHONY: release release-tools release-test install-test
release: release-check ## build binaries, packages, image, chart, SBOMs and signed checksums from the tag at HEAD into dist/
	cd packaging && CGO_ENABLED=0 $(GO) build -o ../bin/release .
	$(WITH_TOOLS) bin/release -key "$(RELEASE_KEY)" -platforms "$(PLATFORMS)"

release-tools: ## install the programs of packaging/tools.yaml into build/release-tools (needs micromamba)
	@command -v micromamba >/dev/null || { echo "install micromamba, or put the programs of packaging/tools.yaml on your PATH"; exit 2; }
	micromamba create --yes --quiet --prefix "$(RELEASE_TOOLS)" --file packaging/tools.yaml

release-test: ## build a release for this machine, and run its packages, image and chart (Linux, root; see docs/releasing.md)
	cd packaging && $(WITH_TOOLS) $(GO) test -count=1 -timeout 40m -v -skip '^TestGoInstall$$' .

install-test: ## try "go install …/cmd/keyraft@latest" from a local module proxy
	cd packaging && CGO_ENABLED=0 $(GO) test -count=1 -timeout 40m -run '^TestGoInstall$$' .

clean: ## remove the build output
	rm -rf bin build dist
