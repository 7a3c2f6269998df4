# Publishes a release when a tag such as v1.2.3 is pushed: docs/develop/compatibility.md. Started by hand or by the schedule, it is a trial
# that builds all and publishes nothing. Each job runs one script, and only moves files to and from it.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
  schedule:
    - cron: "23 3 1 * *"
permissions: {}
env:
  RELEASE_TAG: ${{ github.event_name == 'push' && github.ref_name || '' }}
defaults:
  run: { shell: bash }

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: scripts/ci/test.sh

  client:
    needs: test
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: windows-2025, target: x86_64-pc-windows-msvc }
          - { runner: macos-15, target: aarch64-apple-darwin }
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    permissions: { contents: read }
    env:
      TARGET: ${{ matrix.target }}
      PYTHON: python
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-python@v6
        with: { python-version: "3.12" }
      - run: scripts/ci/client.sh "$TARGET" out
      - uses: actions/upload-artifact@v7
        with:
          name: client-${{ matrix.target }}
          path: out/waggle-client-*
          if-no-files-found: error

  # It waits for the clients, whose archives it carries, but a failed one does not stop it. Every later job needs such a condition too,
  # because by default a job is skipped if any job before it has failed.
  server:
    needs: [test, client]
    if: ${{ !cancelled() && needs.test.result == 'success' }}
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    # Its glibc is the oldest that the packages support.
    container: rust:1.95-bookworm
    timeout-minutes: 180
    permissions: { contents: read }
    env:
      WAGGLE_COMMIT: ${{ github.sha }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: client-archives, pattern: "client-*", merge-multiple: true }
      - run: scripts/ci/server.sh client-archives out
      - uses: actions/upload-artifact@v7
        with:
          name: server-${{ matrix.arch }}
          path: out/waggle*
          if-no-files-found: error

  image:
    needs: server
    if: ${{ !cancelled() && needs.server.result == 'success' }}
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: server, name: "server-${{ matrix.arch }}" }
      - run: scripts/ci/image.sh server
        env:
          IMAGE_USERNAME: ${{ github.actor }}
          IMAGE_PASSWORD: ${{ github.event_name == 'push' && github.token || '' }}

  packages:
    needs: server
    if: ${{ !cancelled() && needs.server.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: server, name: server-amd64 }
      - run: scripts/ci/packages.sh server out
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: out/waggle*
          if-no-files-found: error

  # It needs the image too, because the chart names it.
  publish:
    needs: [image, packages]
    if: ${{ !cancelled() && needs.image.result == 'success' && needs.packages.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: out, merge-multiple: true }
      - run: scripts/ci/publish.sh out
        env:
          GH_TOKEN: ${{ github.token }}

  registry:
    needs: publish
    if: ${{ !cancelled() && needs.publish.result == 'success' }}
    strategy:
      fail-fast: false
      matrix:
        registry: [image, pypi, helm]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: out, name: packages }
      # Each upload sees only its own credential.
      - run: scripts/ci/registry.sh "$REGISTRY" out
        env:
          REGISTRY: ${{ matrix.registry }}
          IMAGE_USERNAME: ${{ github.actor }}
          IMAGE_PASSWORD: ${{ matrix.registry == 'image' && github.token || '' }}
          PYPI_URL: ${{ vars.PYPI_URL }}
          PYPI_TOKEN: ${{ matrix.registry == 'pypi' && secrets.PYPI_TOKEN || '' }}
          HELM_URL: ${{ vars.HELM_URL }}
          HELM_USERNAME: ${{ vars.HELM_USERNAME }}
          HELM_PASSWORD: ${{ matrix.registry == 'helm' && secrets.HELM_PASSWORD || '' }}

  # A job of its own, so that no other upload can ask for the workflow's identity.
  npm:
    needs: publish
    if: ${{ !cancelled() && needs.publish.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: out, name: packages }
      - run: scripts/ci/registry.sh npm out
        env:
          NPM_TRUSTED_PUBLISHER: ${{ vars.NPM_TRUSTED_PUBLISHER }}
          NPM_URL: ${{ vars.NPM_URL }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
