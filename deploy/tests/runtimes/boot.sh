#!/usr/bin/env bash
# usage: unshare --mount --pid --net --ipc --uts --cgroup --fork boot.sh ROOT
# Becomes the systemd of ROOT. Of the kernel's settings, only those of its own network stay writable.
set -euo pipefail
[ $$ = 1 ] || { echo "boot.sh needs namespaces of its own" >&2; exit 1; }
mount --bind "$1" "$1"
cd "$1"

mount -t proc none proc
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
for path in proc/sys proc/sys/net; do mount --bind "$path" "$path"; done
mount -o remount,bind,ro proc/sys

mount -t tmpfs -o mode=0755 none dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev/
mkdir -p dev/{pts,shm} host
mount -t devpts -o newinstance,ptmxmode=0666 none dev/pts
ln -s pts/ptmx dev/ptmx
ln -s null dev/kmsg

pivot_root . host
hash -r
umount --lazy /host
mount --make-rshared /
exec env -i container=test /usr/bin/setpriv --bounding-set=-sys_module,-sys_rawio,-sys_time /lib/systemd/systemd
