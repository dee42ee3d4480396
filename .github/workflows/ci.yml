# Runs .ci/run and the longer checks in parallel on Debian 12, repeats part of the tests with other dependencies, and builds the manual.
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
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: ci, command: sh .ci/run}
          - {name: races, command: sh tests/run.sh --races}
          - {name: optimized, command: sh tests/release.sh optimized}
          - {name: sanitize, command: sh tests/run.sh --sanitize}
          - {name: fuzz, command: sh tests/fuzz/run.sh 60}
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: debian:12
      options: --privileged --init # some suites mount disks and make network namespaces
    env:
      CCACHE_DIR: /var/cache/ccache
      KOMMANDER_WERROR: "ON"
    steps:
      - name: Install what the checkout and the cache need
        run: apt-get -q update && apt-get -q -y install --no-install-recommends bzip2 ca-certificates git zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the linter finds the new files in the history
      - name: Let git read a checkout that belongs to the runner's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v4 # for the linters of JavaScript
        with:
          node-version: 26
      - uses: ./.github/actions/toolchain
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-${{ matrix.name }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.name }}-
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.name }}
          path: |
            build/*/test-logs
            build/fuzz/findings

  opentelemetry:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install opentelemetry-cpp from the backports
        run: |
          sed -i 's/ bookworm-updates/& bookworm-backports/' /etc/apt/sources.list.d/debian.sources
          apt-get -q update
          apt-get -q -y install --no-install-recommends bzip2 ca-certificates git \
            opentelemetry-cpp-dev libgrpc++-dev libprotobuf-dev protobuf-compiler-grpc
      - uses: actions/checkout@v4
      - uses: ./.github/actions/toolchain
      - run: root=$PWD sh -c '. cmake/prepare.sh && install_packages && configure release -DKOMMANDER_OPENTELEMETRY=ON -DKOMMANDER_WERROR=ON'
      - run: sh tests/run.sh --release process_tracing

  caf1:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/toolchain
      - name: Install Homebrew's binary package of CAF 1.x
        run: |
          eval "$(/home/linuxbrew/.linuxbrew/bin/brew shellenv)"
          brew install --force-bottle caf
          echo "CAF_ROOT=$(brew --prefix caf)" >>"$GITHUB_ENV"
      - run: sh tests/run.sh --release --caf1
      - run: sh tests/run.sh --release --caf1 caf_registry own_types durable_handles install mistakes process_bank ctl

  # The newest libraries, on a system without CAF.
  current:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init
    defaults:
      run:
        shell: bash -leo pipefail {0} # a login shell activates the environment
    steps:
      - run: apt-get -q update && apt-get -q -y install --no-install-recommends bzip2 ca-certificates curl git iproute2 jq
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: current
          condarc: "channels: [conda-forge]"
          create-args: >-
            gxx>=16 rocksdb>=11 sysroot_linux-64>=2.34 cmake>=4.4 ninja cli11 cpp-httplib libboost-devel libnghttp2 nlohmann_json
            openssl spdlog sqlite xxhash zlib
      - name: Build
        run: |
          mirror=$(awk '$1 == "URIs:" { print $2; exit }' /etc/apt/sources.list.d/debian.sources)
          cmake --preset release -DKOMMANDER_WERROR=ON -DKOMMANDER_FETCH_CAF="$mirror"
          cmake --build --preset release --parallel "$(nproc)"
      - name: Run the quick tier and the slow storage suites
        run: |
          export CAF_ROOT="$PWD/build/release/caf" # for suites that configure a project
          ctest --test-dir build/release --parallel "$(nproc)" -L quick
          ctest --test-dir build/release --parallel "$(nproc)" -R '^(wal|wal_sqlite|wal_damage|wal_crash|net_tls|store_failure|erasure|backup|damage_matrix|store_history|process_store)$'
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-current
          path: build/*/test-logs

  manual:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    container: debian:12
    steps:
      - run: |
          apt-get -q update
          apt-get -q -y install --no-install-recommends ca-certificates git mkdocs mkdocs-material python3-markdown-it
      - uses: actions/checkout@v4
      - run: mkdocs build --strict -f docs/site/mkdocs.yml
      - uses: actions/upload-artifact@v4
        with:
          name: manual
          path: build/manual
          if-no-files-found: error
