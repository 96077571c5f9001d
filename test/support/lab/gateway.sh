#!/bin/bash
# Usage: gateway.sh CGROUP
# Runs the gateway as PID 1 of new PID, mount and network namespaces, until standard input closes. The hosts run inside
# these namespaces, so the kernel then removes their processes, disks and interfaces, even if the test was killed.
set -euo pipefail

if [ $$ != 1 ]; then
  mkdir "$1"
  trap 'find "$1" -depth -type d -exec rmdir {} +' EXIT
  unshare --pid --fork --kill-child --mount --mount-proc --net bash "$0" "$1"
  exit
fi

mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lab
# systemd-nspawn must see only cgroup v2, also on a machine with the hybrid layout.
unified=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
[ "$unified" = /sys/fs/cgroup ] || mount --bind "$unified" /sys/fs/cgroup
ln -s "/sys/fs/cgroup${1#"$unified"}" /run/lab/cgroup

ip link set lo up
ip link add switch address 02:00:00:00:00:fe up type bridge
ip address add 10.0.0.254/24 dev switch

# DNS answers NXDOMAIN for every name that is not in /run/lab/names, so that no lookup waits for a timeout.
mkdir /run/lab/dhcp
touch /run/lab/names
dnsmasq --conf-file=/dev/null --user=root --interface=switch --bind-interfaces --no-hosts --no-resolv --address=/#/ \
  --dhcp-range=10.0.0.0,static,12h --dhcp-hostsfile=/run/lab/dhcp --dhcp-authoritative --dhcp-ignore-names --no-ping \
  --addn-hosts=/run/lab/names --dhcp-leasefile=/run/lab/leases --pid-file=/run/lab/dnsmasq.pid --log-facility=/run/lab/dnsmasq.log

echo ready
read -r || true
