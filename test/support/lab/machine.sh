#!/bin/bash
# Usage: machine.sh NAME MAC IMAGE PRIVATE_ADDRESS
# Runs one host, through any number of reboots, until it powers off. Runs in the gateway's namespaces.
set -euo pipefail

name=$1 mac=$2 image=$3 private_address=$4
home=/run/lab/hosts/$name
root=$home/root
cgroup=/run/lab/cgroup/$name
# The exit code of systemd-nspawn when the host asks for a reboot.
REBOOT=133

has_private_network() { [ -e /run/lab/private ]; }

install_disk() {
  mkdir -p "$home"/{upper,work,root}
  mount -t overlay -o "lowerdir=$image,upperdir=$home/upper,workdir=$home/work" overlay "$root"
  echo "$name" >"$root/etc/hostname"
  printf '127.0.0.1\tlocalhost\n127.0.1.1\t%s\n::1\tlocalhost\n' "$name" >"$root/etc/hosts"
  tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
  rm -f "$root"/etc/{resolv.conf,apt/sources.list,systemd/system/timers.target.wants/*}
  rm -f "$root/etc/systemd/system/multi-user.target.wants/haproxy.service"
  echo 'nameserver 10.0.0.254' >"$root/etc/resolv.conf"
  # Duplicate address detection would delay each boot by a second or two.
  printf '%s\n' '[Match]' Name=eth0 '[Network]' DHCP=ipv4 IPv6AcceptRA=no IPv6DuplicateAddressDetection=0 \
    >"$root/etc/systemd/network/eth0.network"
  printf '%s\n' '[Match]' Name=eth1 '[Network]' "Address=$private_address/24" LinkLocalAddressing=no \
    >"$root/etc/systemd/network/eth1.network"
  systemctl --root="$root" --quiet enable systemd-networkd
  chroot "$root" useradd --create-home --shell /bin/bash admin
  mkdir -p "$root/etc/sudoers.d"
  echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/admin"
  # If the image has the Rust coreutils and needrestart, use them as Ubuntu Server does.
  if [ -x "$root/usr/bin/coreutils" ]; then
    chroot "$root" sh -ec 'ln -s /usr/lib/cargo/bin/coreutils/* /usr/local/bin'
  fi
  if [ -d "$root/etc/needrestart" ]; then
    echo '$nrconf{restart} = "a";' >"$root/etc/needrestart/conf.d/automatic.conf"
  fi
}

# Runs in the host's new network namespace. PID 1 is the gateway.
boot() {
  echo $$ >"$cgroup/cgroup.procs"
  ip link add eth0 address "$mac" type veth peer name "$name" netns 1
  nsenter --net --target=1 ip link set "$name" master switch
  if has_private_network; then
    ip link add eth1 address "06${mac#02}" type veth peer name "$name-p" netns 1
    nsenter --net --target=1 ip link set "$name-p" master private up
    nsenter --net --target=1 bridge link set dev "$name" isolated on
  fi
  [ -e "/run/lab/$name.unplugged" ] || nsenter --net --target=1 ip link set "$name" up
  exec systemd-nspawn --quiet --boot --directory="$root" --machine="$name" --register=no --keep-unit \
    --network-namespace-path=/proc/self/ns/net --capability=CAP_NET_ADMIN --console=read-only \
    --resolv-conf=off --timezone=off --link-journal=no
}

if [ "${5:-}" = boot ]; then boot; fi

[ -d "$root" ] || install_disk
code=$REBOOT
while [ "$code" = "$REBOOT" ]; do
  mkdir "$cgroup"
  code=0
  unshare --net bash "$0" "$@" boot || code=$?
  # The kernel removes the interface with its namespace, but possibly after the next boot has begun.
  ip link delete "$name" 2>/dev/null || true
  ip link delete "$name-p" 2>/dev/null || true
  find "$cgroup" -depth -type d -exec rmdir {} +
done
