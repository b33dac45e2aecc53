name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # These stages need only Go and Docker.
  check:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, seeds, compose]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # the next step runs as root, which has its own cache
      - run: sudo env "PATH=$PATH" .ci/run ${{ matrix.stage }}

  # Each job has a new machine, so each runs the stage "setup".
  test:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [test, long, race, drills]
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # setup builds the previous release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      # Root is needed to install packages and to create namespaces, mounts and cgroups.
      - run: sudo env "PATH=$PATH" .ci/run setup
      # Ubuntu lacks the versions of these libraries that docs/clients.md is written for.
      - run: sudo env "PATH=$PATH" HOLDFAST_EXCUSE=node-redis,ruby-redis,php-redis .ci/run ${{ matrix.stage }}

  chart:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests upgrade from the previous release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      # Use the pinned Helm instead of the runner's. Root is needed to set the owners of the pods' volumes.
      - run: go build -C conf/helm/charttest -o "$RUNNER_TEMP/helm" helm.sh/helm/v4/cmd/helm
      - run: sudo env "PATH=$PATH" "HOLDFAST_HELM=$RUNNER_TEMP/helm" HOLDFAST_EXCUSE=prometheus .ci/run chart
