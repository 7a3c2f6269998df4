# Publishes the tarball, the .deb and the image, for x86-64 and ARM, and the client's archives,
# when a tag such as v1.2.3 is pushed. Started by hand or by the schedule, it is a trial that builds all and publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
  schedule:
    - cron: "23 3 1 * *"
permissions: {}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - name: Install the toolchain that Cargo.toml names
        run: rustup default "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
      - run: CHROMIUM=$(command -v google-chrome) .ci/run
      - run: make semver

  build:
    needs: client
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: client-archives, pattern: "*-*-*", merge-multiple: true }
      - run: cd client-archives && sha256sum waggle-client-* > SHA256SUMS
      - name: Build the packages in Debian, whose glibc is the oldest that they support
        run: |
          docker build -f deploy/Containerfile --build-arg WAGGLE_COMMIT="$GITHUB_SHA" --target build -t build .
          docker run --rm -e CLIENT_ARCHIVES=/src/client-archives -v "$RUNNER_TEMP/packages:/packages" \
            build /src/scripts/package.sh /waggle /packages
      - name: Build and start the image
        run: |
          docker build -f deploy/Containerfile --build-arg WAGGLE_COMMIT="$GITHUB_SHA" -t waggle .
          docker run --rm waggle --version
          docker run --rm --entrypoint test waggle -s /usr/local/share/waggle/downloads/SHA256SUMS
      - name: Push the image
        if: github.event_name == 'push'
        env:
          ARCH: ${{ matrix.arch }}
          TOKEN: ${{ github.token }}
        run: |
          TAG=ghcr.io/${GITHUB_REPOSITORY,,}:$GITHUB_REF_NAME-$ARCH
          docker tag waggle "$TAG"
          test "$(docker run --rm "$TAG" --version | cut -d ' ' -f 2)" = "${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          docker push "$TAG"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: ${{ runner.temp }}/packages/waggle*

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
    defaults:
      run: { shell: bash }
    env:
      TARGETS: ${{ matrix.target }}
      PYTHON: python
      PYTHONUTF8: "1"
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-python@v6
        with: { python-version: "3.12" }
      - name: Install the toolchain that Cargo.toml names
        run: |
          rustup default "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
          rustup target add "$TARGETS"
      - run: OUT=archives scripts/dist-client.sh
      - name: Install the client as the root page says, update it while it runs, and run its hooks
        run: python scripts/client_platforms.py archives "$TARGETS"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: archives/waggle-client-*
          if-no-files-found: error

  publish:
    needs: [build, client]
    runs-on: ubuntu-24.04
    permissions: { contents: write, packages: write }
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { path: packages, merge-multiple: true }
      - name: Write the checksums and the notes
        run: |
          (cd packages && sha256sum waggle* > SHA256SUMS)
          awk '/^## / { section++; next } section == 1' CHANGELOG.md > notes.md
          cat packages/SHA256SUMS notes.md
      - name: Join the images under the version, and create the release
        if: github.event_name == 'push'
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}
          docker buildx imagetools create --tag "$IMAGE:${GITHUB_REF_NAME#v}" "$IMAGE:$GITHUB_REF_NAME"-{amd64,arm64}
          prerelease=false
          if [[ $GITHUB_REF_NAME == *-* ]]; then prerelease=true; fi
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$prerelease" --notes-file notes.md \
            packages/* scripts/install-release.sh
