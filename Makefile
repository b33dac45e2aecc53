# Shortcuts for common tasks. See docs/internals/development.md.

PREFIX ?= /usr/local
IMAGE ?= holdfast

.PHONY: build install packages image test-short test test-long lint quick drills chart simulation ci clean

# The target holdfast needs Go only if a source is newer than the program, so "sudo make install" works after "make".
build holdfast: go.mod go.sum $(shell find backend cmd conf election proxy ! -path '*[!a-zA-Z0-9_./-]*')
	CGO_ENABLED=0 go build -trimpath -o holdfast ./cmd/holdfast

# Installs only the program. The packages also have the systemd units, the sample files and the manual.
install: holdfast
	install -D -m 0755 holdfast "$(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX))/bin/holdfast"

# The checksums also cover an archive of the image, if dist has one.
packages:
	conf/packages/build.sh dist
	cd dist && sha256sum holdfast*.deb holdfast*.rpm holdfast*.tar.gz >SHA256SUMS

# BUILDER replaces the image that has the Go toolchain: see Dockerfile.
image:
	docker build -t "$(IMAGE)" --build-arg COMMIT="$$(git rev-parse HEAD)" $(if $(BUILDER),--build-arg BUILDER="$(BUILDER)") .

# Skips the end-to-end tests and other slow tests.
test-short:
	go test -short ./...

test:
	go test ./...

# Also runs the long tests.
test-long:
	HOLDFAST_REQUIRE=long go test -timeout 20m ./...

lint:
	.ci/run lint

# Runs lint, the default tests and 50 seeds.
quick:
	.ci/run quick

# Holds the drills to the promised pauses. It needs an idle machine.
drills:
	.ci/run drills

# Checks the Helm chart, and runs its pods. It needs root and Docker, or HOLDFAST_EXCUSE=docker.
chart:
	.ci/run chart

# Runs today's 2,000 seeds, or SEEDS=FIRST-LAST, and the planted faults.
simulation:
	.ci/run simulation $(SEEDS)

# Runs the stages of CI, including the one that installs programs. It needs root on Debian.
ci:
	.ci/run

clean:
	rm -rf holdfast dist
