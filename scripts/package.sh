#!/usr/bin/env bash
# usage: [CLIENT_ARCHIVES=DIRECTORY] scripts/package.sh BINARY [DIRECTORY]
# Writes a tarball, a .deb (if dpkg-deb is installed) and SHA256SUMS to DIRECTORY, by default beside the binary.
# Both carry the client's archives, by default those that scripts/dist-client.sh has built.
set -euo pipefail
binary=$(realpath "${1:?usage: package.sh BINARY [DIRECTORY]}")
mkdir -p "${2:-.}"
out=$(realpath "${2:-$(dirname "$binary")}")
archives=${CLIENT_ARCHIVES:+$(realpath "$CLIENT_ARCHIVES")}
cd "$(dirname "$0")/.."
source scripts/env.sh
umask 022
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

version=$("$binary" --version | awk '{ print $2 }')
headers=$(objdump -p "$binary")
if grep -q 'NEEDED.*librocksdb' <<< "$headers"; then
    echo "warning: this binary needs a shared RocksDB, so its packages run only on this machine; use make dist" >&2
fi

name=waggle-$version-$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m)
tree=$stage/$name
scripts/install.sh "$binary" "$tree" > /dev/null
mkdir -p "$tree/lib/systemd/system" "$tree/share/doc/waggle"
cp deploy/systemd/*.{service,timer} "$tree/lib/systemd/system"
cp -R README.md CHANGELOG.md LICENSE docs deploy "$tree/share/doc/waggle"
rm -rf "$tree/share/doc/waggle/deploy/"{tests,debian}
cat node/encoder/model/NOTICE lib/language/src/standing/NOTICE >"$tree/share/doc/waggle/NOTICE"
clients=("${archives:-$CARGO_TARGET_DIR/client-archives}/waggle-client-"*)
if [ -e "${clients[0]}" ]; then
    install -D -m 0644 -t "$tree/share/waggle/downloads" "${clients[@]}"
    (cd "$tree/share/waggle/downloads" && sha256sum waggle-client-* > SHA256SUMS)
else
    echo "warning: these packages have no client to hand out; run make dist-client first" >&2
fi
chmod -R u=rwX,go=rX "$tree"
tar -C "$stage" --owner=0 --group=0 -czf "$out/$name.tar.gz" "$name"
files=("$name.tar.gz")

if command -v dpkg-deb > /dev/null; then
    root=$stage/deb
    mkdir -p "$root/DEBIAN" "$root/etc/waggle"
    mv "$tree" "$root/usr"
    mv "$root/usr/lib" "$root/lib"
    mv "$root/usr/share/zsh/"{site-functions,vendor-completions}
    mv "$root/usr/share/doc/waggle/"{LICENSE,copyright}
    gzip -9n "$root"/usr/share/man/man1/*.1
    install -m 0755 deploy/debian/{postinst,prerm} "$root/DEBIAN"
    architecture=$(dpkg --print-architecture)
    glibc=$(grep -o 'GLIBC_[0-9][0-9.]*' <<< "$headers" | sort -V | tail -n 1)
    # dpkg takes what follows a hyphen for a revision, which ranks above the release. After a tilde it ranks below.
    deb_version=${version/-/'~'}
    cat > "$root/DEBIAN/control" << END
Package: waggle
Version: $deb_version
Architecture: $architecture
Maintainer: Waggle Cluster maintainers
Section: database
Priority: optional
Installed-Size: $(du -sk "$root" | cut -f 1)
Depends: libc6 (>= ${glibc#GLIBC_}), libstdc++6 (>= $(g++ -dumpversion)), libgcc-s1, adduser, ca-certificates
Suggests: poppler-utils, rclone
Description: Shared long-term memory for AI agents
 A replicated memory store with MCP and REST interfaces.
END
    files+=("waggle_${version}_$architecture.deb")
    dpkg-deb --root-owner-group -Zgzip --build "$root" "$out/${files[1]}" > /dev/null
fi

for file in "${files[@]}"; do
    echo "$(waggle_sha256 < "$out/$file" | cut -d ' ' -f 1)  $file"
done > "$out/SHA256SUMS"
printf '%s\n' "${files[@]/#/$out/}"
