name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false # the next step runs as root, which has its own cache
      # Root is needed to install packages and to create namespaces, mounts and cgroups.
      - run: sudo env "PATH=$PATH" .ci/run

  # A runner of its own, because other tests would lengthen the pauses.
  drills:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - run: sudo env "PATH=$PATH" .ci/run drills

  releases:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - run: sudo env "PATH=$PATH" .ci/run releases

  chart:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      # Use the pinned Helm instead of the runner's. Root is needed to set the owners of the pods' volumes.
      - run: go build -C conf/helm/charttest -o "$RUNNER_TEMP/helm" helm.sh/helm/v4/cmd/helm
      - run: sudo env "PATH=$PATH" "HOLDFAST_HELM=$RUNNER_TEMP/helm" HOLDFAST_REQUIRE=docker .ci/run chart
