# Runs the suites that `make test` leaves out, each on a machine of its own.
name: long suites
on:
  schedule:
    - cron: "41 2 * * 0"
  workflow_dispatch:
permissions: { contents: read }

jobs:
  suite:
    strategy:
      fail-fast: false
      matrix:
        target:
          - chaos
          - fuzz
          - kills
          - semver
          - test-api
          - test-client-platforms
          - test-clients
          - test-curator
          - test-deploy
          - test-installers
          - test-model-servers
          - test-models
          - test-qdrant
          - test-s3
          - test-long
          - test-sdks
          - test-upgrade
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - name: Install the toolchain that Cargo.toml names, and micromamba
        run: |
          rustup default "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
          "$CONDA/bin/conda" create -y -q -p "$RUNNER_TEMP/micromamba" --override-channels -c conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin/
      - name: Allow the user namespace in which some suites confine other programs
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.target == 'fuzz'
        run: scripts/cargo-tool.sh cargo-fuzz
      - name: Build the program that the suites start
        run: |
          scripts/setup.sh --tests
          scripts/rocksdb.sh
          source scripts/env.sh
          cargo build --locked --workspace --bins
      - run: make "$TARGET"
