name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
env:
  CARGO_TERM_COLOR: always
jobs:
  all:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.os }}
    # Without a cache, `--full` takes over 300 CPU minutes.
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
      # Clippy's warnings and the recorded instruction counts depend on the compiler.
      - run: rustup toolchain install 1.100.1 --profile minimal --component clippy,rustfmt && rustup default 1.100.1
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cargo/registry
            target/debug
          key: ${{ matrix.os }}-${{ hashFiles('Cargo.lock', '.github/workflows/ci.yml') }}
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run --full
      - name: Upload logs and failing runs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: synod-${{ matrix.os }}
          path: target/ci/
          if-no-files-found: ignore
