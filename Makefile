# The everyday commands. Each installs the Debian packages that it needs, which takes root or sudo the first time.

SHELL = bash
.SHELLFLAGS = -o pipefail -c

PREFIX ?= /usr/local
PROGRAMS = concordd concord concord-deploy concord-jepsen concord-bench
SWIFT_PATHS = Sources Jepsen-style Tests docs/examples Package.swift

.PHONY: help run test build install uninstall format check check-long clean needs

help: ## Lists these commands.
	@awk -F ':.*## ' '/^[a-z-]+:/ && NF == 2 { printf "make %-12s%s\n", $$1, $$2 }' Makefile

run: needs ## Runs a cluster of three until Ctrl-C. ARGS=--secure adds TLS and tokens.
	@bash .ci/compile --product concordd $(QUIETLY)
	@swift run --skip-build concordd dev $(ARGS)

test: needs ## Runs the deterministic tests, and a few of real processes. FILTER=NAME selects some.
	@bash .ci/compile --product concordPackageTests $(QUIETLY)
	@swift test --skip-build $(if $(FILTER),--filter '$(FILTER)')

build: needs ## Builds the optimized programs in .build/release.
	for program in $(PROGRAMS); do bash .ci/compile -c release --product $$program || exit; done

install: build ## Puts them in /usr/local/bin, or below PREFIX.
	@bin='$(DESTDIR)$(PREFIX)/bin'; $(AS_OWNER); \
	$$sudo install -v -D -t "$$bin" $(addprefix .build/release/,$(PROGRAMS)) docker/deploy/concord-member && \
	case ":$$PATH:" in *":$(PREFIX)/bin:"*) ;; *) echo 'Add $(PREFIX)/bin to your PATH.' ;; esac

uninstall: ## Removes them again.
	@bin='$(DESTDIR)$(PREFIX)/bin'; $(AS_OWNER); \
	for program in $(PROGRAMS) concord-member; do $$sudo rm -fv "$$bin/$$program" || exit; done

format: ## Formats all Swift.
	swift format --in-place --parallel --recursive $(SWIFT_PATHS)

check: ## Runs everything that a change must pass, in about 50 minutes.
	bash .ci/run

check-long: ## Runs the checks that take hours. PARTS='seeds etcd' selects some.
	bash .ci/long $(PARTS)

clean: ## Removes all builds. The data of `make run` stays in concord-data.
	rm -rf .build

needs:
	@command -v swift >/dev/null || { echo 'Concord needs Swift 6.3 on the PATH: https://www.swift.org/install' >&2; exit 1; }
	@bash .ci/needs

# The compiler remarks for every module that it compiles it as a whole, which the manifest asks for.
QUIETLY = 2>&1 | sed -uE '/^remark: Incremental|^\[[0-9/]+\] (Wrapping|Write) /d'

# Sets $sudo if this user cannot write to the directory $bin.
AS_OWNER = sudo=; { mkdir -p "$$bin" 2>/dev/null && [ -w "$$bin" ]; } || sudo=sudo
