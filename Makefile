# Shortcuts for common tasks. See docs/internals/development.md.

.PHONY: build test-short test test-long lint drills chart releases simulation ci clean

build:
	go build -o holdfast ./cmd/holdfast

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

# Holds the drills to the promised pauses. It needs an idle machine.
drills:
	.ci/run drills

# Checks the Helm chart. As root with Docker, this also runs its pods.
chart:
	.ci/run chart

# Runs the tests with releases before 0.3.0. It needs root.
releases:
	.ci/run releases

# Runs today's 2,000 seeds, or SEEDS=FIRST-LAST, and the planted faults.
simulation:
	.ci/run simulation $(SEEDS)

# As root on Debian, this also installs the programs that the tests need.
ci:
	.ci/run

clean:
	rm -f holdfast
