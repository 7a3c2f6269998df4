#!/usr/bin/env bash
# usage: [WAGGLE_BIN=path] [RUNTIMES="Systemd Compose Kubernetes"] scripts/test-runtimes.sh [COMMAND...]
# Runs the .deb under systemd, the Compose file under Docker and the chart under Kubernetes, or COMMAND instead of the tests.
# Needs root, cgroup v2, debootstrap, micromamba and 10 GB. All of it runs in a throwaway Debian with namespaces of its own,
# whose only network is loopback and its own bridges.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/env.sh
[ "$(id -u)" = 0 ] || { echo "run this as root" >&2; exit 1; }
cache=$WAGGLE_CACHE/runtimes
deploy/tests/runtimes/prepare.sh "$cache"
binary=${WAGGLE_BIN:-$(WAGGLE_PROFILE=quick scripts/dist.sh)/waggle}

work=$(mktemp -d "$cache/run.XXXXXX")
root=$work/root
cgroup=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/waggle-$(basename "$work")
machine=
finish() {
    if [ -n "$machine" ]; then
        kill -KILL "$machine" || true
        while grep -qs 'populated 1' "$cgroup/cgroup.events"; do sleep 0.5; done
    fi
    [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -delete
    rm -rf --one-file-system "$work"
}
trap finish EXIT

echo "copying the machine" >&2
cp -a "$cache/machine" "$root"
echo machine > "$root/etc/hostname"
mkdir -p "$root/test/libraries"
cp -RL deploy "$root/test/"
cp -l "$cache/base.tar" "$root/test/"
scripts/package.sh "$binary" "$root/test" > /dev/null
# Only `make dist` links RocksDB statically.
ldd "$binary" | awk '/=> \// && !/lib(c|m|gcc_s)\.so/ { print $3 }' | xargs -r cp -L -t "$root/test/libraries"

mkdir -p "$cgroup"
(
    echo "$BASHPID" > "$cgroup/cgroup.procs"
    exec unshare --mount --pid --net --ipc --uts --cgroup --kill-child deploy/tests/runtimes/boot.sh "$root"
) < /dev/null > "$work/boot.log" 2>&1 &
machine=$!
disown
for _ in $(seq 240); do
    init=$(pgrep --parent "$machine" --exact systemd) && nsenter --target "$init" --mount test -S /run/systemd/private && break
    sleep 0.25
done
[ -n "$init" ] || { cat "$work/boot.log" >&2; exit 1; }

# shellcheck disable=SC2086
[ $# -gt 0 ] || set -- python3 -B /test/deploy/tests/runtimes/test_runtimes.py -v ${RUNTIMES:-}
(
    mkdir "$cgroup/tests"
    echo "$BASHPID" > "$cgroup/tests/cgroup.procs"
    exec nsenter --target "$init" --all --root --wd env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        timeout 3600 "$@"
)
