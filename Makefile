# The build needs only Go and make.
GO       ?= go
# Programs and tests are compiled in the same way, so Go compiles each package only once.
# The compiler writes no debug information, which the linker would drop, and both collect garbage less often.
override GOFLAGS += -buildvcs=false -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=400'
export GOFLAGS
export CGO_ENABLED = 0
VERSION  ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS  := -s -w -X main.buildVersion=$(VERSION)
# go vet is part of "make lint". If a target needs "build", its tests start that program. Otherwise a test that needs one builds it.
GOTEST   = $(if $(filter build,$^),KEYRAFT_BIN="$(CURDIR)/bin/keyraft") $(GO) test -vet=off

.DEFAULT_GOAL := help
.PHONY: help build run cluster bench performance test server-test tools-test cluster-test race fuzz lint loadtest integrations proxy-cost conformance portal proto admin-client clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 15

build: ## build bin/keyraft, and bin/keyraft-signer for OpenSSL and external signers
	@mkdir -p bin
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/keyraft ./cmd/keyraft
	$(GO) build -ldflags '-s -w' -o bin/keyraft-signer ./cmd/keyraft-signer

run: build ## start one node in ./keyraft-data; Ctrl-C stops it and keeps the data
	@./bin/keyraft server --dev

cluster: build ## run a timed demo with three local nodes and a gateway
	@$(GO) build -o bin/demo ./tools/demo
	@bin/demo -bin bin/keyraft

# Extra flags, such as CHAOS="-for 3h -seed 7 -record build/chaos.jsonl". bin/chaos -help lists them.
CHAOS ?=

.PHONY: chaos bin/chaos
bin/chaos:
	$(GO) build -tags faults -ldflags '$(LDFLAGS)' -o bin/keyraft-faults ./cmd/keyraft
	$(GO) build -ldflags '-X main.commit=$(VERSION)' -o bin/chaos ./test/chaos

chaos: bin/chaos ## run real clusters under random faults for 5 minutes and check the invariants (Linux)
	bin/chaos $(CHAOS)

# Extra flags, such as SOAK="-for 5m -plot="; SOAK=-help lists them.
SOAK ?=
.PHONY: soak
soak: build ## keep a cluster busy for 90 minutes, check every answer, and plot its memory in build/soak.svg (Linux)
	$(GO) run ./test/soak -plot build/soak.svg $(SOAK)

# Extra flags, such as SCALE="-users 200000"; SCALE=-help lists them.
SCALE ?=
.PHONY: scale
scale: build ## take a cluster with two million users through a join, crashes, a sweep and a restore, and print what each costs (Linux)
	$(GO) run ./test/scale $(SCALE)

.PHONY: golden
golden: ## add the golden files, the lines of the schema and the public names that are new; it changes none that exists
	$(GO) test -vet=off -count=1 ./fsm -run '^TestGolden$$' -write-golden
	$(GO) test -vet=off -count=1 ./test/arch -run '^TestProtobuf(Schema|Classes)$$' -update
	$(GO) test -vet=off -count=1 ./cmd/keyraft/internal/cli -run '^TestPublicNamesStay$$' -add-names

.PHONY: upgrade-data
upgrade-data: ## close a format: record its data as test data, with the program of COMMIT (Linux)
	@test -n "$(COMMIT)" || { echo "name the commit, such as: make upgrade-data COMMIT=HEAD"; exit 2; }
	KEYRAFT_RECORD=$(COMMIT) $(GO) test -count=1 -timeout 30m -run '^TestRecordFormat$$' ./test/e2e/upgrade

# Extra flags for the benchmarks, such as BENCH="-rounds 7 -for 5s" or BENCH="-only jwt"; BENCH=-help lists them.
BENCH ?=
# The build to compare with. Beside itself, a build shows its own figures and the machine's noise.
BASE ?= bin/keyraft
RUNBENCH = KEYRAFT_COMMIT=$$(git rev-parse --short HEAD 2>/dev/null) $(GO) run ./loadtest/bench

bench: build ## compare this build with the program BASE, and write build/compare.json (Linux)
	$(RUNBENCH) -base $(BASE) -rounds 3 -for 800ms $(BENCH)

performance: build ## measure what the performance page and the README show, and write both; needs Node.js, Maven and OpenSSL 3
	$(GO) test -c -o bin/ ./internal/gateway/core
	$(RUNBENCH) -page -for 1500ms $(BENCH)

# The tests of these packages start whole clusters, so they run with no other package beside them.
CLUSTER_PACKAGES = ./test/cluster ./test/e2e ./test/e2e/format0 ./test/e2e/upgrade ./test/sim
# The tests of these packages tell stories through a whole server.
SERVER_PACKAGES = ./test/api ./test/interop ./test/logins ./test/model
# The tests of these packages check our tools for testing and measuring, and not Keyraft.
TOOL_PACKAGES = ./loadtest/... ./tools/... ./test/chaos ./test/conformance ./test/integrations ./test/interop/followers \
	./test/interop/verifiers ./test/scale ./test/sim/simulate ./test/soak ./test/testutil/...
# Tests spend much of their time waiting, so more of them run at once than a small machine has cores.
PARALLEL ?= 8

# AREA=saml chooses one area of test/api.
ifdef AREA
AREA_TESTS := $(or $(shell tools/area.sh '$(AREA)'),$(error unknown AREA))
endif

# A run of chosen packages builds only what they need.
PACKAGES =
RUN =
BUILD_FOR_ALL := $(if $(PACKAGES),,build)

test: PACKAGES = $(filter-out $(shell $(GO) list $(SERVER_PACKAGES) $(CLUSTER_PACKAGES) $(TOOL_PACKAGES)),$(shell $(GO) list ./...))
test: $(BUILD_FOR_ALL) ## run each package's own tests, which need only Go; PACKAGES=./fsm chooses some, AREA=saml an area of test/api, GOFLAGS=-count=1 ignores cached results
	@$(GOTEST) -timeout 30m -parallel $(PARALLEL) $(if $(AREA),-run '$(AREA_TESTS)' ./test/api,$(PACKAGES))

server-test: build ## run the stories through a whole server, which need only Go
	$(GOTEST) -timeout 30m -parallel $(PARALLEL) $(SERVER_PACKAGES)

tools-test: build ## run the tests of the tools for testing and measuring
	$(GOTEST) -timeout 30m -parallel $(PARALLEL) $(TOOL_PACKAGES)

cluster-test: build ## run the tests of whole clusters, in one process and as real processes
	$(GOTEST) -timeout 30m -parallel $(PARALLEL) -p 1 $(CLUSTER_PACKAGES)

# By default, the race detector sleeps for a second when a process ends, and many tests have a process of their own.
race: export GORACE += atexit_sleep_ms=0
race: PACKAGES = ./...
race: $(BUILD_FOR_ALL) ## run the tests with the race detector (needs a C compiler); PACKAGES=./fsm and RUN=Snapshot choose some
	CGO_ENABLED=1 $(GOTEST) -timeout 60m -race $(if $(RUN),-run '$(RUN)') $(PACKAGES)

# Seconds for each fuzz function.
FUZZ ?= 10
fuzz: PACKAGES = ./...
fuzz: ## run every fuzz function for FUZZ seconds, and list those that fail; PACKAGES=./fsm chooses some
	@GO='$(GO)' tools/fuzz.sh $(FUZZ) $(PACKAGES)

# Extra flags, such as SIM="-for 1h -record build/simulation.jsonl"; SIM=-help lists them.
SIM ?=
.PHONY: simulate mutants
simulate: ## run seeded histories of faults on simulated clusters and check the invariants; a minute by default
	$(GO) run ./test/sim/simulate $(SIM)

mutants: ## put known defects back, one at a time, and check that the simulation finds each
	$(GO) run ./test/sim/simulate -mutants all $(SIM)

# The length of the search. It begins a new round, on a new node and with a new seed, until that time is over.
# The test program stays out of bin/, where it would start keyraft-signer, for whose pipes its fake clock waits for ever.
MINUTES ?= 1
.PHONY: model model-mutants
model: ## search for MINUTES for a receipt that is not true
	$(GO) test -vet=off -c -o build/model.test ./test/model
	@end=$$(($$(date +%s) + 60 * $(MINUTES))); while [ $$(date +%s) -lt $$end ]; do \
		RAPID_SEED=0 RAPID_CHECKS=20 build/model.test -test.v -test.run '^TestEveryCompleteReceiptIsTrue$$' || exit; done

model-mutants: ## put old faults back, one at a time, and check that the search finds each
	KEYRAFT_SUITE=model-mutants $(GO) test -vet=off -count=1 -timeout 60m -v -run '^TestSearchFindsOldFaults$$' ./test/model

lint: bin/golangci-lint ## run the linters of all languages, and go vet (needs Node.js, Python and shellcheck)
	tools/lint/run.sh
	bin/golangci-lint run ./...

.PHONY: bin/golangci-lint
bin/golangci-lint:
	cd tools/thirdparty && $(GO) build -o ../../bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint

.PHONY: vulncheck
vulncheck: ## list the known vulnerabilities of dependencies that our code reaches; asks vuln.go.dev
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/... ./sdk/...

# The scripts to run, such as SCRIPTS="login spike". The default is all of them.
SCRIPTS ?=
loadtest: build ## run the k6 scripts briefly against three nodes; writes their reports into build/loadtest (needs k6)
	@$(GO) run ./loadtest/k6run $(SCRIPTS)

# The guide pages to test, such as ONLY=nginx,caddy. The default is all of them.
ONLY ?=
integrations: build ## run the guides in docs/integrations against the real programs; updates docs/integrations/README.md
	cd test/integrations && KEYRAFT_SUITE=all KEYRAFT_INTEGRATIONS=$(ONLY) $(GOTEST) -count=1 -timeout 2h -run '^TestGuide' -update

ROUNDS ?= 15
proxy-cost: build ## compare the CPU time of a checked call through our proxy, nginx, Envoy and HAProxy
	cd test/integrations && KEYRAFT_COST_ROUNDS=$(ROUNDS) $(GOTEST) -count=1 -timeout 30m -run '^TestMeasureProxyCost$$'

# Extra flags, such as CONFORMANCE="-plans fapi2 -java /opt/jdk21/bin/java".
CONFORMANCE ?=
conformance: build ## run the OpenID Foundation's certification plans; SUITE=folder of the built suite; updates docs/security/conformance.md
	$(GO) run ./test/conformance -suite "$(SUITE)" -doc docs/security/conformance.md -commit $(VERSION) $(CONFORMANCE)

portal: ## rebuild the web portal from its sources (needs npm)
	cd web/portal && npm ci --engine-strict --ignore-scripts --no-audit --no-fund && npm run build

.PHONY: docs
docs: build/docs-tools/installed ## build the manual as a searchable site in build/site, and check its links (needs Python with venv)
	build/docs-tools/bin/zensical build --clean --strict
	@rm -f build/site/*.go # or "go test ./..." would find a package there
	@echo "To read it: python3 -m http.server --bind 127.0.0.1 --directory build/site"

build/docs-tools/installed: tools/docs/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

proto: ## regenerate the protobuf code (needs protoc, Debian: protobuf-compiler libprotobuf-dev)
	@mkdir -p bin
	$(GO) build -o bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
	$(GO) build -o bin/protoc-gen-kinds ./tools/protoc-gen-kinds
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	PATH=$(CURDIR)/bin:$$PATH protoc -I . --kinds_out=. --go_out=. --go_opt=module=github.com/keyraft/keyraft \
		--go-grpc_out=. --go-grpc_opt=module=github.com/keyraft/keyraft \
		fsm/state/*.proto fsm/command/*.proto cluster/peer/peer.proto sdk/plugin/plugin.proto

.PHONY: openapi
openapi: ## join docs/openapi.yaml and docs/openapi/ into build/openapi.json, the document that nodes serve
	@mkdir -p build
	$(GO) run ./tools/openapi > build/openapi.json

admin-client: openapi ## regenerate sdk/admin from the OpenAPI document
	cd tools/oapi-codegen && $(GO) tool oapi-codegen -config config.yaml ../../build/openapi.json

# cosign's private key: a file outside the repository, or a KMS address. COSIGN_PASSWORD holds its password.
RELEASE_KEY ?=
# Builds only some platforms, such as PLATFORMS=linux/amd64.
PLATFORMS ?=
RELEASE_TOOLS ?= $(CURDIR)/build/release-tools
WITH_TOOLS = PATH="$(RELEASE_TOOLS)/bin:$$PATH" RELEASE_TOOLS="$(RELEASE_TOOLS)"
# The image's C libraries for a conda platform, 64 or aarch64. The fixed prefix keeps this machine's paths out of them.
image_libraries = micromamba create --yes --quiet --prefix "$(RELEASE_TOOLS)/image/$(2)" --channel conda-forge --platform linux-$(1) \
	--no-deps --relocate-prefix /usr sysroot_linux-$(1)=2.28=*_9 openssl=3.6.5=*_0

.PHONY: release release-tools release-test install-test
release: ## build and sign the release of the tag at HEAD into dist/; ".ci/run full" must have passed on that commit
	cd packaging && $(GO) build -o ../bin/release .
	$(WITH_TOOLS) bin/release -key "$(RELEASE_KEY)" -platforms "$(PLATFORMS)" -libraries "$(RELEASE_TOOLS)/image"

release-tools: ## install the programs of packaging/tools.yaml and the image's libraries into build/release-tools (needs micromamba)
	@command -v micromamba >/dev/null || { echo "install micromamba, or put the programs of packaging/tools.yaml on your PATH"; exit 2; }
	micromamba create --yes --quiet --prefix "$(RELEASE_TOOLS)" --file packaging/tools.yaml
	$(call image_libraries,64,amd64)
	$(call image_libraries,aarch64,arm64)

release-test: ## build a release for this machine, and run its packages, image and chart (Linux, root; see docs/internals/releasing.md)
	cd packaging && $(WITH_TOOLS) $(GO) test -count=1 -timeout 40m -v -skip '^TestGoInstall$$' .

install-test: ## try "go install …/cmd/keyraft@latest" from a local module proxy
	cd packaging && $(GO) test -count=1 -timeout 40m -run '^TestGoInstall$$' .

clean: ## remove the build output
	rm -rf bin build dist
