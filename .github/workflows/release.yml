# Builds the programs for each platform. For a version tag, also attaches them to a draft release.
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
        # A Linux program needs the glibc that it was linked against, which is 2.36 in this image.
        include:
          - { platform: linux-x86_64, os: ubuntu-24.04, container: "rust:1.95-bookworm" }
          - { platform: linux-aarch64, os: ubuntu-24.04-arm, container: "rust:1.95-bookworm" }
          - { platform: macos-aarch64, os: macos-15 }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    timeout-minutes: 60
    env:
      ARCHIVE: synod-${{ matrix.platform }}
    steps:
      - uses: actions/checkout@v7
      - name: Build
        run: |
          # The build reads its commit from git, and in a container another user owns the checkout.
          git config --global --add safe.directory "$PWD"
          cargo build --locked --release
          cargo build --locked --release --package synod-kv
          cargo build --locked --release --manifest-path sim/wasi/Cargo.toml --target-dir target
          mkdir "$ARCHIVE"
          cp target/release/{synod,synod-kv,synod-wasi} LICENSE-* "$ARCHIVE"
          tar -czf "$ARCHIVE.tar.gz" "$ARCHIVE"
      - name: Use the archive outside the checkout
        run: |
          cd "$(mktemp -d)"
          tar -xzf "$GITHUB_WORKSPACE/$ARCHIVE.tar.gz" --strip-components 1
          ./synod sweep --seeds 0..100
          ./synod new-harness engine --lang python
          ./synod sweep --exec 'python3 engine/node.py' --seeds 0..10
          ./synod-kv --help
          ./synod-wasi --help
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ env.ARCHIVE }}
          path: ${{ env.ARCHIVE }}.tar.gz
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
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Synod $GITHUB_REF_NAME" \
            --notes "The changes are listed in sim/docs/changelog.md." synod-*.tar.gz SHA256SUMS
