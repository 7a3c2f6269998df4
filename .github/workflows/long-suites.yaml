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
          - test-soak
          - test-upgrade
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: scripts/ci/long-suite.sh "$TARGET"
