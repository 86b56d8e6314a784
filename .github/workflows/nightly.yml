name: nightly
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  synod-kv:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
        with:
          # The last release is built from the history.
          fetch-depth: 0
      - run: rustup toolchain install 1.100.1 --profile minimal && rustup default 1.100.1
      - run: bash .ci/nightly
      - name: Upload the results
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: nightly-synod-kv
          path: target/nightly/results/
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    defaults:
      run: { working-directory: sim }
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install nightly --profile minimal && rustup default nightly
      - run: cargo install --locked cargo-fuzz
      - name: Fuzz each target for five minutes
        run: |
          mkdir -p fuzz/corpus/{scenario,server_file}
          find ../scenarios -name '*.toml' -exec cp --backup=numbered {} fuzz/corpus/scenario ';'
          cp --parents subjects/*/server.toml fuzz/corpus/server_file
          status=0
          for target in $(cargo fuzz list); do
            cargo fuzz run "$target" -- -max_total_time=300 || status=1
          done
          exit $status
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: fuzz-inputs, path: sim/fuzz/artifacts/ }
