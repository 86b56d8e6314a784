# Builds the programs for each platform. For a version tag, also publishes them as a release.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  build:
    strategy:
      matrix:
        # Programs linked in this image need glibc 2.34, as first-sweep.md states. A newer image may raise that.
        # Docker's seccomp profile forbids the `personality` call that a simulated server needs.
        include:
          - { platform: linux-x86_64, os: ubuntu-24.04, container: { image: "rust:1.100-bookworm", options: --security-opt seccomp=unconfined } }
          - { platform: linux-aarch64, os: ubuntu-24.04-arm, container: "rust:1.100-bookworm" }
          - { platform: macos-aarch64, os: macos-15 }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    env:
      TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
      ARCHIVE: synod-${{ matrix.platform }}
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100.1 --profile minimal --component llvm-tools && rustup default 1.100.1
      - name: Build and test the archive
        run: |
          # The build reads its commit from git, and in a container another user owns the checkout.
          git config --global --add safe.directory "$PWD"
          cargo xtask archive ${TAG:+--tag "$TAG"}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ env.ARCHIVE }}
          path: target/archive/${{ env.ARCHIVE }}.tar.gz
  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with: { pattern: "synod-*", merge-multiple: true }
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum synod-*.tar.gz >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Synod $GITHUB_REF_NAME" \
            --notes "The changes are listed in sim/docs/changelog.md." synod-*.tar.gz SHA256SUMS
