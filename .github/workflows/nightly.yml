name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-release:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests build the latest release from the history
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: actions/cache@v6
        with:
          path: ~/.cache/belfry # tools, etcd servers and the released binary
          key: belfry-${{ github.job }}-${{ hashFiles('Makefile', 'go.mod', 'test/etcdserver/**/go.sum') }}
      - name: Run the tests as root
        run: sudo --preserve-env=HOME,CI env "PATH=$PATH" make test-release
      - name: Let the runner save the caches
        run: sudo chown -R "$USER" ~/.cache ~/go
