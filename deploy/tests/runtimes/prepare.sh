#!/usr/bin/env bash
# usage: prepare.sh DIRECTORY
# Writes base.tar, which stands in for the image debian:bookworm-slim, and machine/, a Debian with the runtimes.
set -euo pipefail
cache=$1
exec 3>&2
cmp -s "$0" "$cache/prepared" && exit
echo "building a Debian machine in $cache; this takes about five minutes, once" >&2
rm -rf --one-file-system "$cache/machine"
mkdir -p "$cache"
machine=$cache/machine
trap 'tail -n 20 "$cache/prepare.log" >&3' ERR
{
    debootstrap --variant=minbase --include=ca-certificates bookworm "$machine"
    tar -C "$machine" --exclude='*.deb' -cf "$cache/base.tar" .
    printf '#!/bin/sh\nexit 101\n' | install -m 0755 /dev/stdin "$machine/usr/sbin/policy-rc.d"
    cp /etc/hosts /etc/resolv.conf "$machine/etc/"
    chroot "$machine" env DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        adduser catatonit containerd containernetworking-plugins curl dbus docker.io iproute2 iptables procps python3 systemd
    chroot "$machine" apt-get clean
    chroot "$machine" systemctl disable docker.service docker.socket containerd.service
    # These would touch the host's kernel or consoles.
    chroot "$machine" systemctl mask systemd-{sysctl,binfmt,modules-load,pstore}.service modprobe@.service getty.target \
        console-getty.service
    echo '127.0.0.1 localhost machine' > "$machine/etc/hosts"
    echo 'nameserver 127.0.0.1' > "$machine/etc/resolv.conf"

    tools=$cache/tools
    micromamba create --yes --prefix "$tools" --override-channels --channel conda-forge \
        coredns docker-compose etcd kubernetes-{client,helm,node,server} seaweedfs
    for name in coredns docker-compose etcd helm kube-{apiserver,controller-manager,proxy,scheduler} kube{ctl,let} weed; do
        cp -L "$tools/bin/$name" "$machine/usr/local/bin/"
    done
    rm -rf "$tools"
} > "$cache/prepare.log" 2>&1
cp "$0" "$cache/prepared"
