# solevip: the commands of the README, and those of its developers. "make help" lists them.

GO      ?= go
HAS_GO  := $(shell command -v $(GO) 2>/dev/null)
SEEDS   ?= 1000
FROM    ?= 1
TIME    ?= 30s
VERSION ?= $(shell packaging/version.sh 2>/dev/null || echo devel)
# grpcnotrace leaves out a tracing page of gRPC that would make the binary a quarter bigger.
BUILD   := $(GO) build -tags grpcnotrace -ldflags "-s -w -X main.release=$(VERSION)"

# Tests and linters compile as the release does, so that each package is compiled only once. The
# release has no debug information, and leaving it out saves an eighth of the compiler's time.
export CGO_ENABLED := 0
export GOFLAGS := $(if $(HAS_GO),$(shell $(GO) env GOFLAGS)) -trimpath -tags=grpcnotrace -gcflags=all=-dwarf=false -ldflags=-w

# A user without a writable home, as in many containers, gets Go's caches below bin.
unwritable = $(if $(HAS_GO),$(shell dir=$$($(GO) env $(1)); case $$dir in (/*) mkdir -p "$$dir" 2>/dev/null && exit;; esac; echo yes))
ifneq ($(call unwritable,GOCACHE),)
export GOCACHE := $(CURDIR)/bin/.cache/build
endif
ifneq ($(call unwritable,GOMODCACHE),)
export GOPATH := $(CURDIR)/bin/.cache/go
export GOMODCACHE := $(GOPATH)/pkg/mod
GOFLAGS += -modcacherw
endif

# What test/setup.sh unpacked, and where Debian keeps servers.
export PATH := $(PATH):/usr/sbin:/sbin:$(CURDIR)/bin/tools/usr/bin

# Runs suites of tests, and counts the results. "make test PACKAGES=./fence/..." runs a part of one.
RUN = @$(GO) run ./test/run -packages '$(PACKAGES)' $(if $(STRICT),-strict)

.PHONY: needs-go demo-db demo-build setup-lab test-lab test-all soak sweep
.PHONY: help build setup demo test test-db test-machines race sim model fuzz bench width lint install packages release pictures clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 16

build demo-build test packages release: needs-go
needs-go:
	@[ -n "$(HAS_GO)" ] || { echo 'Go is not on the PATH. Install Go 1.27. Before "sudo make install", run "make build" without sudo.' >&2; exit 1; }

build: ## build bin/solevip and bin/solevip-lab
	$(BUILD) -o bin/solevip ./cmd/solevip
	$(BUILD) -o bin/solevip-lab ./cmd/solevip-lab

setup: ## install the programs that the labs use, if they are missing (root)
	@test/setup.sh

setup-lab: ## install all that test-lab needs, without running it (root)
	$(RUN) -setup lab

setup-%:
	@test/$@.sh

# "make demo DEMO=--trace" passes flags. The build shows its output only if it fails, so that the
# demo's first line comes first.
demo demo-db: PATH := $(PATH):$(CURDIR)/bin/demo-tools/usr/bin:$(CURDIR)/bin/demo-tools/usr/sbin
demo: demo-build ## show failovers with a fenced peer, beside keepalived; needs only Go
	@test/setup-demo.sh
	@bin/solevip-lab demo $(DEMO)

demo-db: demo-build ## crash a MariaDB primary while a client writes, and count the rows
	@test/setup-demo.sh db
	@bin/solevip-lab demo-db $(DEMO)

demo-build:
	@[ ! -t 2 ] || printf 'building; the first time takes a few minutes' >&2; \
	output=$$($(BUILD) -buildvcs=false -o bin/ ./cmd/solevip ./cmd/solevip-lab ./cmd/solevip/internal/solevip-simnet 2>&1); code=$$?; \
	[ ! -t 2 ] || printf '\r\033[K' >&2; \
	[ $$code = 0 ] || { echo "$$output" >&2; exit $$code; }

# HALF=virtual runs only the tests that compute, and HALF=real only those that wait. .ci/run runs both side by side.
test: ## run the quick tests; needs only Go
	$(RUN) quick$(HALF:%=-%)

test-lab: ## run the tests with real packets, etcd, databases and systemd (root)
	$(RUN) lab$(HALF:%=-%)

test-all: ## run every test, which takes hours, or those of one PART (root)
	$(RUN) $(or $(PART),all)

# Each scenario is followed by one more crash. The table that test/README.md explains goes to bin/databases.md.
# "make test-db DB=postgresql PROFILE=production SCENARIO='power cut'" plays a part of them.
PROFILE   ?= plain lease production $(if $(SCENARIO),,large)
MEGABYTES ?= 5000
PLAY_plain      = -parallel 3 -args -db.all
PLAY_lease      = -parallel 3 -args -db.all -db.protection=lease
PLAY_production = -parallel 2 -args -db.all -db.production
PLAY_large      = -run TestLarge -args -db.megabytes=$(MEGABYTES)
test-db: setup ## play all scenarios of a database under load: plain, without fencing, in production, and with 5 GB (root)
	@test/setup-mysql.sh
	@test/setup-percona.sh
	@rm -f bin/databases.md; mkdir -p bin
	code=0; $(foreach profile,$(PROFILE),SOLEVIP_TIER=all SOLEVIP_FIGURES=$(CURDIR)/bin/databases.md $(GO) test ./test/db -count 1 -timeout 6h \
		$(or $(PLAY_$(profile)),$(error PROFILE is plain, lease, production or large)) -db.kind="$(DB)" -db.scenario="$(SCENARIO)" || code=1;) \
		cat bin/databases.md; exit $$code

# "make soak DB=mysql SEED=7 DURATION=2h PROTECTION=lease MEMBERS=3" chooses the run. Without DB, all three run side by side.
DURATION ?= 30m
soak: setup $(if $(filter mysql,$(or $(DB),mysql)),setup-mysql) ## mix faults and routine work under load for DURATION, and check rows, status and leaks (root)
	@SOLEVIP_TIER=all $(GO) test ./test/db -v -count 1 -timeout 0 -parallel 3 -run '^TestSoak$$' -args -db.soak=$(DURATION) -db.kind="$(DB)" \
		-db.seed=$(or $(SEED),0) -db.protection="$(PROTECTION)" -db.members=$(or $(MEMBERS),2) -db.step=$(or $(STEP),1) $(DBFLAGS)

# "make sweep DB=mariadb PROCEDURE=rejoin POINT=primary:mariadb.follow.source-set FAULT=server" plays one round.
sweep: setup $(if $(filter mysql,$(or $(DB),mysql)),setup-mysql) ## kill the server and the daemon at each step of the database procedures (root)
	@SOLEVIP_TIER=all $(GO) test ./test/db -v -count 1 -timeout 0 -parallel 3 -run '^TestSweep$$' -args -db.sweep -db.kind="$(DB)" \
		-db.procedure="$(PROCEDURE)" -db.point="$(POINT)" -db.fault="$(FAULT)" $(DBFLAGS)

KERNELS ?= bookworm trixie
test-machines: ## run the tests in virtual machines, with the KERNELS of Debian 12 and 13 (root)
	$(RUN) $(KERNELS:%=kernel-%)

race: ## run the quick tests of daemon, database and raftnode under the race detector
	$(RUN) race

# One process for each processor: within one, seeds could not be replayed if goroutines ran at the same time.
sim: ## simulate SEEDS clusters, from seed FROM
	$(GO) test -c -o bin/sim.test ./test/sim
	cd test/sim && seq 0 $$(($$(nproc) - 1)) | xargs -P 0 -I@ sh -c 'exec ../../bin/sim.test -test.run "TestGuarantees|Stories|TestSpoiledPairs|TestAilments|TestDryRuns|TestVerdicts|TestNoProblem" \
		-test.timeout 0 -sim.seeds=$(SEEDS) -sim.from=$$(($(FROM) + @)) -sim.step=$$(nproc)'
	$(GO) test -c -o bin/ledgers.test ./test/sim/ledgers
	cd test/sim/ledgers && seq 0 $$(($$(nproc) - 1)) | xargs -P 0 -I@ sh -c 'exec ../../../bin/ledgers.test -test.run TestGuarantees \
		-test.timeout 0 -sim.seeds=$(SEEDS) -sim.from=$$(($(FROM) + @)) -sim.step=$$(nproc)'

model: setup-model ## check the safety argument with Spin, which is installed if it is missing
	SOLEVIP_TIER=all $(GO) test -count 1 -timeout 1h ./test/model

fuzz: ## fuzz every parser for TIME each
	@for target in $$(grep -rlE '^func Fuzz' --include='*_test.go' . | xargs -n1 dirname | sort -u); do \
		for f in $$(grep -hoE '^func Fuzz[A-Za-z0-9]+' $$target/*_test.go | cut -d' ' -f2); do \
			echo "== $$target $$f"; $(GO) test $$target -run '^$$' -fuzz "^$$f$$" -fuzztime $(TIME) -fuzzminimizetime 5x || exit 1; \
		done; \
	done

# The tables that docs/performance.md explains go to bin/bench.md. "make bench BENCH=Scale" measures a part of them, and
# "make bench BENCH=Databases/mariadb/switchover DBFLAGS='-db.rounds 5 -db.stories'" a smaller one. The lab gives its
# daemons a niceness of -15, which their servers inherit. So the clients and the other servers get it, too.
BENCH ?= .
MEASURE = SOLEVIP_BENCH_BIN=$(CURDIR)/bin SOLEVIP_BENCH=$(CURDIR)/bin/bench.md $(GO) test -run '^$$' -bench '$(BENCH)' -benchtime 1x -timeout 2h
measures = $(filter .,$(BENCH))$(findstring $(1),$(BENCH))
bench: $(if $(call measures,Databases),setup-mysql setup-patroni setup-sysbench)
bench: $(if $(call measures,Clients),setup-mysql setup-patroni setup-clients)
bench: $(if $(call measures,Verify),setup-percona)
bench: $(if $(call measures,Copies),setup-mysql)
bench: setup build ## measure, beside keepalived, Patroni and fence agents (root)
	@rm -f bin/bench.md
	code=0; $(MEASURE) -exec 'nice -n -15' ./test/db $(DBFLAGS) || code=1; $(MEASURE) ./test/bench || code=1; exit $$code

SOURCES = $(filter-out bin/,$(wildcard */))
width: ## check that new and changed Go lines fit 120 columns
	$(GO) run ./test/rules/width

lint: export GOGC := 400
lint: export GOMEMLIMIT := 2GiB
lint: width ## line width, gofmt, vet and staticcheck
	@test -z "$$(gofmt -l $(SOURCES))" || { gofmt -l $(SOURCES); exit 1; }
	$(GO) vet ./...
	$(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

# sudo resets PATH, so root often has no Go, or an older one. It installs what "make build" has made, unless that is out of date.
BUILT = $(and $(or $(SUDO_USER),$(if $(HAS_GO),,yes)),$(wildcard bin/solevip),$(if $(shell find go.mod $(filter-out dist/,$(SOURCES)) -type f -newer bin/solevip),,yes))
install: $(if $(BUILT),,build) ## install the binary and the systemd units
	install -D -m 0755 bin/solevip $(DESTDIR)/usr/sbin/solevip
	install -D -m 0644 -t $(DESTDIR)/lib/systemd/system packaging/*.service
	install -D -m 0755 packaging/nftables-generator.sh $(DESTDIR)/lib/systemd/system-generators/solevip-nftables
	install -D -m 0644 packaging/solevip.sysusers $(DESTDIR)/usr/lib/sysusers.d/solevip.conf
	install -d -m 0750 $(DESTDIR)/etc/solevip
	[ -n "$(DESTDIR)" ] || ! command -v systemd-sysusers >/dev/null || systemd-sysusers solevip.conf

packages: ## build a .deb, a .rpm and a tarball of the work tree, in dist
	packaging/packages.sh

release: ## build them for amd64 and arm64 from the last commit, always with the same bytes, in dist
	packaging/packages.sh --release

pictures: setup build packages ## make the manual's pictures in the lab (root)
	test/setup-systemd.sh
	test/pictures.sh

clean: ## remove what was built
	rm -rf bin dist
