name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: actions/cache@v6
        with:
          path: ~/.cache/belfry # tools and the etcd server
          key: belfry-${{ github.job }}-${{ hashFiles('Makefile', 'go.mod', 'test/etcdserver/**/go.sum') }}
      - name: Run the tests as root
        run: sudo --preserve-env=HOME,CI env "PATH=$PATH" .ci/run
      - name: Let the runner save the caches
        run: sudo chown -R "$USER" ~/.cache ~/go
