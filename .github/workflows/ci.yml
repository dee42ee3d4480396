# Runs .ci/run on Debian 12. The scripts install the packages that they need.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: debian:12
      options: --privileged --init # some suites mount disks and make network namespaces
    env:
      CCACHE_DIR: /var/cache/ccache
    steps:
      - name: Install what the checkout and the cache need
        run: apt-get -q update && apt-get -q -y install --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@v4
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: sh .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: build/*/test-logs

  opentelemetry:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install opentelemetry-cpp from the backports
        run: |
          echo 'deb http://deb.debian.org/debian bookworm-backports main' >/etc/apt/sources.list.d/backports.list
          apt-get -q update
          apt-get -q -y install --no-install-recommends ca-certificates git \
            opentelemetry-cpp-dev libgrpc++-dev libprotobuf-dev protobuf-compiler-grpc
      - uses: actions/checkout@v4
      - run: root=$PWD sh -c '. cmake/prepare.sh && install_packages && configure release -DKOMMANDER_OPENTELEMETRY=ON'
      - run: sh tests/run.sh process_tracing
