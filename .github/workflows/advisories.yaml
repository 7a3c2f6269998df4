# Checks the dependencies against the published security advisories.
name: advisories
on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
permissions: { contents: read }

jobs:
  audit:
    strategy:
      fail-fast: false
      matrix:
        ecosystem: [cargo, npm, pip]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      ECOSYSTEM: ${{ matrix.ecosystem }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: scripts/ci/advisories.sh "$ECOSYSTEM"
