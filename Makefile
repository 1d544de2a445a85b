# make        builds bin/murakumo, bin/mrkmctl and bin/murakumo-ec2
# make run    a live three-node cluster on 127.0.0.x: no root, no configuration
# make test   everything that CI runs
# make package  deb and rpm packages
# make release  everything that people download: packages, archives, container images
# make quick  format, vet and unit tests, within a minute after the first build
#
# make and make run need Go, git, make and gcc. make test needs more (see deps).

GO      ?= go
BIN     ?= bin
VERSION ?= $(shell packaging/source version)

# -buildvcs=false: the version comes from here, and the go command would refuse
# to build a clone that belongs to another user.
GOBUILD = $(GO) build -trimpath -buildvcs=false -ldflags '-X main.version=$(VERSION)'

# For the race detector: test/race.txt has the races that are not ours, and without
# the other setting each process sleeps for a second before it exits.
export GORACE = atexit_sleep_ms=0 suppressions=$(CURDIR)/test/race.txt

# How long each fuzz target runs under make fuzz.
FUZZTIME ?= 10s

.PHONY: build toolchain
build: toolchain
	$(GOBUILD) -o $(BIN)/ ./cmd/murakumo ./cmd/mrkmctl ./cmd/murakumo-ec2
toolchain:
	@packaging/toolchain $(GO)

# The original's command names, as links to the one program that they are now.
LINKS = murakumo-show-ip-address murakumo-show-ec2-tags murakumo-show-ec2-instances \
	murakumo-show-ec2-interfaces murakumo-show-ec2-private-ip-addresses \
	murakumo-attach-ec2-attach-interface

# Programs of others that the packages and the tests need.
# They are in the cache, like all that the tests download. make clean-cache removes it.
CACHE ?= $(if $(filter 0,$(shell id -u)),/var/cache,$(or $(XDG_CACHE_HOME),$(HOME)/.cache))/murakumo-e2e
TOOLS ?= $(CACHE)/tools
MOCK  = $(TOOLS)/ec2-metadata-mock-v1.13.0
NFPM  = $(TOOLS)/nfpm-v2.45.2
STATICCHECK = $(TOOLS)/staticcheck-v0.8.2

# go test, with a line for each package and, at the end, the command that runs each failed test alone.
GOTEST = $(GO) run ./test/gotest

# make install DESTDIR=/tmp/package PREFIX=/usr
# Programs for another architecture (GOARCH) cannot run here: those of this machine write the reference.
PREFIX ?= /usr/local
NATIVE  = $(BIN)$(shell test "$$($(GO) env GOOS GOARCH)" = "$$($(GO) env GOHOSTOS GOHOSTARCH)" || echo /native)
.PHONY: install
install: build
	install -d $(DESTDIR)$(PREFIX)/bin
	install -m 755 $(BIN)/murakumo $(BIN)/mrkmctl $(BIN)/murakumo-ec2 $(DESTDIR)$(PREFIX)/bin/
	for name in $(LINKS); do ln -sf murakumo-ec2 $(DESTDIR)$(PREFIX)/bin/$$name || exit 1; done
	ln -sf murakumo $(DESTDIR)$(PREFIX)/bin/murakumo-install-init-script
	install -d $(DESTDIR)$(PREFIX)/share/murakumo
	install -m 644 packaging/murakumo.yml packaging/hardened.conf packaging/vip.conf packaging/resolved.conf packaging/prometheus/murakumo.rules.yml packaging/grafana/murakumo.json $(DESTDIR)$(PREFIX)/share/murakumo/
	install -m 755 packaging/murakumo-redis $(DESTDIR)$(PREFIX)/share/murakumo/
	GOOS= GOARCH= $(GOBUILD) -o $(NATIVE)/ ./cmd/murakumo ./cmd/mrkmctl ./cmd/murakumo-ec2
	GO=$(GO) packaging/reference $(NATIVE) $(BIN)/reference
	install -m 644 $(BIN)/reference/murakumo.schema.json $(DESTDIR)$(PREFIX)/share/murakumo/
	for section in 1 5 8; do install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/man/man$$section $(BIN)/reference/man$$section/* || exit 1; done
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/bash-completion/completions $(BIN)/reference/bash/*
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/zsh/site-functions $(BIN)/reference/zsh/*
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d $(BIN)/reference/fish/*

# deb and rpm packages in bin/packages, for ARCHES, with any machine as the builder. Two builds of
# one commit are identical: all times are that of the commit, and the programs contain no paths.
# They are static. Position-independent ones (-buildmode=pie) would need the loader of glibc.
ARCHES     ?= amd64 arm64
FORMATS    ?= deb rpm
PACKAGES   ?= $(BIN)/packages
MAINTAINER ?= The Murakumo authors <murakumo@murakumo.example>
# With room for all programs at once, these store what they have in common once.
XZ         ?= xz -9
ZSTD       ?= zstd -19 --long=26
package release: export SOURCE_DATE_EPOCH ?= $(shell packaging/source time)
package release: export XZ := $(XZ)
package release: export ZSTD := $(ZSTD)
.PHONY: package
package: toolchain $(NFPM)
	@set -e; \
	export MAINTAINER='$(MAINTAINER)' PACKAGE_VERSION=$$(packaging/version $(VERSION)); \
	for arch in $$(printf '%s\n' $$($(GO) env GOHOSTARCH) $(ARCHES) | sort -u); do \
	  echo "compiling for $$arch"; \
	  CGO_ENABLED=0 GOARCH=$$arch $(GO) build -trimpath -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION)' -o $(BIN)/$$arch/ ./cmd/murakumo ./cmd/mrkmctl ./cmd/murakumo-ec2; \
	done; \
	GO=$(GO) packaging/reference $(BIN)/$$($(GO) env GOHOSTARCH) $(BIN)/reference; \
	mkdir -p $(PACKAGES); \
	rm -f $(PACKAGES)/murakumo[-_]*.deb $(PACKAGES)/murakumo[-_]*.rpm; \
	for arch in $(ARCHES); do for format in $(FORMATS); do \
	  ARCH=$$arch PROGRAMS=$(BIN)/$$arch REFERENCE=$(BIN)/reference $(NFPM) package -f packaging/nfpm.yaml -p $$format -t $(PACKAGES)/; \
	done; done; \
	packaging/deb/compress $$(find $(PACKAGES) -name 'murakumo_*.deb'); \
	$(GO) run ./packaging/rpm $$(find $(PACKAGES) -name 'murakumo-*.rpm')

# Everything that people download, in bin/release, from a commit with a tag or an archive of one. Nothing is
# uploaded: docs/contributing/release.md has the steps before and after.
RELEASE ?= $(BIN)/release
.PHONY: release
release: toolchain
	@test '$(origin VERSION)' != file || packaging/source release
	@rm -f $(RELEASE)/murakumo[-_]* $(RELEASE)/SHA256SUMS*
	@$(MAKE) --no-print-directory package PACKAGES=$(RELEASE)
	@GO=$(GO) MAINTAINER='$(MAINTAINER)' packaging/release $(VERSION) $(BIN) $(RELEASE) $(ARCHES)

# The deb packages of the release as a repository for apt in APT, signed with KEY.
APT ?= $(BIN)/apt
.PHONY: apt
apt:
	@test -n "$(KEY)" || { echo "name the key of gpg that signs the repository: make apt KEY=you@example.com" >&2; exit 1; }
	@ls $(RELEASE)/*.deb >/dev/null 2>&1 || { echo "$(RELEASE) has no packages: run make release first" >&2; exit 1; }
	@packaging/deb/repository $(APT) '$(KEY)' $(RELEASE)/*.deb

.PHONY: run
run: GOBUILD += -v # the first build takes minutes: show what it compiles
run: build
	@$(BIN)/murakumo dev

# They are Go modules at one version each, built once, outside of our own module.
.PHONY: tools
tools: $(MOCK) $(NFPM) $(STATICCHECK)
	$(GO) mod download
$(MOCK):
	@mkdir -p $(TOOLS)
	tmp=$$(mktemp -d) && trap 'rm -rf "$$tmp"' EXIT && \
	  GOBIN=$$tmp CGO_ENABLED=0 $(GO) install -trimpath github.com/aws/amazon-ec2-metadata-mock/cmd/ec2-metadata-mock@v1.13.0 && mv $$tmp/ec2-metadata-mock $@
$(NFPM):
	@mkdir -p $(TOOLS)
	tmp=$$(mktemp -d) && trap 'rm -rf "$$tmp"' EXIT && \
	  GOBIN=$$tmp CGO_ENABLED=0 $(GO) install -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.2 && mv $$tmp/nfpm $@
$(STATICCHECK):
	@mkdir -p $(TOOLS)
	tmp=$$(mktemp -d) && trap 'rm -rf "$$tmp"' EXIT && \
	  GOBIN=$$tmp CGO_ENABLED=0 $(GO) install -trimpath honnef.co/go/tools/cmd/staticcheck@v0.8.2 && mv $$tmp/staticcheck $@

# The inner loop: format, vet and unit tests, with nothing to install. With GOGC, the tests
# use more memory and a sixth less CPU time.
.PHONY: quick
quick: export GOGC = 400
quick: format
	$(GO) vet ./...
	$(GOTEST) -short -p 6 -timeout 5m $$($(GO) list ./... | grep -v -e /test/e2e -e /test/mutants)

# Everything that CI runs. The end-to-end tests measure real time, so only the mutants run
# beside them, with the CPU time that they leave. -count=1 because they depend on the
# machine, which the test cache does not know. The last lines are the failed tests.
.PHONY: test
test: export FAILED_TESTS = $(abspath $(BIN))/failed-tests
test:
	@mkdir -p $(BIN) && rm -f $(FAILED_TESTS)
	@{ $(MAKE) check && test/sandbox/run make unit e2e; } || \
	  { status=$$?; echo; cat $(FAILED_TESTS); exit $$status; } 2>/dev/null

# What takes long: every mutant, the failover scenario with the intervals of a real
# file, all incidents of a night on call, a virtual IP that has to stay on a bad network and busy hosts, exclusive
# aliases in many partitions, databases under many faults, all versions of PostgreSQL,
# the rules of leases and the arbiter under random faults, and fuzzing.
CALM      ?= 5m
CUTS      ?= 200
FAULTS    ?= 200
CLUSTERS  ?= 4
RUNS      ?= 1000000
HISTORIES ?= 250000
.PHONY: soak
soak:
	$(GO) test -count=1 -v -timeout 3h ./test/mutants -run TestMutants -all
	$(GO) test -race -count=1 -v -timeout 40m -run 'TestFailover|TestNight' ./test/e2e -full
	$(GO) test -count=1 -v -timeout 3h -run TestNoFalseFailover ./test/e2e -calm $(CALM)
	$(GO) test -count=1 -v -timeout 3h -run TestExclusive ./test/e2e -cuts $(CUTS)
	$(GO) test -count=1 -v -timeout 3h -run TestPostgres ./test/e2e -faults $(FAULTS) -clusters $(CLUSTERS)
	$(GO) test -count=1 -v -timeout 3h -run TestMariaDB ./test/e2e -faults $$(($(FAULTS) / 2)) -clusters $(CLUSTERS)
	GO=$(GO) test/e2e/postgres-versions
	GO=$(GO) test/e2e/mysql-versions
	$(GO) test -count=1 -v -timeout 3h -run TestModel ./internal/database -histories $(HISTORIES)
	$(GO) test -count=1 -v -timeout 3h -run TestModel ./internal/lease -runs $(RUNS)
	$(GO) test -count=1 -v -timeout 3h -run TestHistories ./internal/arbiter -histories $(HISTORIES)
	$(GO) test -count=1 -v -timeout 20m ./test/e2e/install
	$(MAKE) fuzz

.PHONY: format
format: toolchain
	@unformatted=$$(gofmt -l .); test -z "$$unformatted" || { echo "run gofmt -w on:"; echo "$$unformatted"; exit 1; } >&2

.PHONY: check
check: format $(STATICCHECK)
	$(GO) vet ./...
	$(STATICCHECK) ./...
	GOARCH=arm64 CGO_ENABLED=0 $(GO) build ./...

# Large tests do less under the race detector (needs.Less), so they run once more without it.
#
# Packages that use testing/synctest run on one CPU under the race detector, which
# otherwise crashes now and then (SIGSEGV or "CHECK failed" in ThreadSanitizer):
# timers that fire on two threads at once share one race context in a bubble,
# https://go.dev/issue/78156. One CPU finds the same races.
#
# Many tests wait, so there are more packages at a time (-p) than CPUs, and both kinds of packages run side by side.
# The longest one, sim, begins first.
#
# The tests of package mysql use MariaDB. The one that all servers have to pass uses MySQL, too, which Debian lacks.
MYSQL ?= /var/cache/murakumo-e2e/mysql-server-8.4/bin/mysqld
.PHONY: unit
unit: export CGO_ENABLED = 1
unit:
	@set -e; \
	all=$$($(GO) list ./... | grep -v /test/e2e); \
	bubbles=$$($(GO) list -f '{{$$p := .ImportPath}}{{range .TestImports}}{{if eq . "testing/synctest"}}{{$$p}} {{end}}{{end}}{{range .XTestImports}}{{if eq . "testing/synctest"}}{{$$p}} {{end}}{{end}}' ./... | tr -s ' ' '\n' | sort -u); \
	rest=$$(echo "$$all" | grep -vxF "$$bubbles"); \
	echo "$(GO) test -race: real time, and virtual time (-cpu 1)"; \
	failed=; \
	$(GOTEST) -race -p 3 -timeout 20m $$rest & real=$$!; \
	$(GOTEST) -timeout 20m -run 'TestServers$$' ./internal/database/mysql -server $(MYSQL) & mysql=$$!; \
	$(GOTEST) -race -cpu 1 -p 3 -timeout 20m ./internal/sim $$bubbles || failed=1; \
	wait $$real || failed=1; \
	wait $$mysql || failed=1; \
	$(GOTEST) -timeout 20m -run Large ./internal/gossip ./internal/sim ./internal/proxy || failed=1; \
	test -z "$$failed"

# Without the race detector, which the same daemons have in the unit tests and in make soak.
.PHONY: e2e
e2e:
	$(GOTEST) -count=1 -timeout 20m -parallel 6 ./test/e2e
	$(GOTEST) -count=1 -timeout 20m ./test/e2e/install -run 'TestInstall|TestAnsible'

# The code broken on purpose, where it changed lately; make soak runs all of it. After this
# time no further mutant begins.
MUTANTS_TIME ?= 1m
.PHONY: mutants
mutants:
	chrt --idle 0 $(GOTEST) -count=1 -timeout 1h ./test/mutants -run TestMutants -changed -budget $(MUTANTS_TIME)

.PHONY: fuzz
fuzz:
	@set -e; for pkg in $$($(GO) list ./...); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "$$pkg $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; \
	done

.PHONY: bench
bench:
	@all=$$($(GO) list ./...) && \
	  $(GO) test -run '^$$' -bench . -benchmem $$(echo "$$all" | grep -v /test/e2e)

# Responses of the DNS server: from packet to packet, from socket to socket, from the table,
# from the cache and from an upstream, and after a change in a table of 100,000 names.
.PHONY: bench-dns
bench-dns:
	$(GO) test -run '^$$' -bench '^Benchmark(Simple|Count|Ask|Change|Compose|Forward|Cached)' -benchmem -count 5 ./internal/dns/...

# How long clients wait after a fault, compared with keepalived, which has to be installed (root).
# About 20 minutes.
.PHONY: bench-failover
bench-failover: build
	$(GO) run ./test/failover

.PHONY: clean
clean:
	rm -rf $(BIN)
