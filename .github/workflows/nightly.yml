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
      - run: rustup toolchain install stable --profile minimal && rustup default stable
      - run: bash .ci/nightly
      - name: Upload the results
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: nightly-synod-kv
          path: target/nightly/results/
