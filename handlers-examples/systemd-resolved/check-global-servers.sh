#!/bin/sh
# Usage: check-global-servers.sh TARGET
# Fails if a configuration file other than TARGET sets a global DNS server. systemd-resolved treats all global servers as
# equivalent and stays with the last server that answered, so it would send the cluster's names to the wrong server.
# Also fails if such a file sets a global domain, because all queries for that domain would go to the agent alone.

for file in /etc/systemd/resolved.conf /etc/systemd/resolved.conf.d/*.conf /run/systemd/resolved.conf.d/*.conf \
  /usr/local/lib/systemd/resolved.conf.d/*.conf /usr/lib/systemd/resolved.conf.d/*.conf; do
  [ -f "$file" ] && [ "$file" != "$1" ] || continue
  # A file in /etc overrides a file with the same name in the other directories.
  case $file in
    /etc/*) ;;
    *) [ ! -e "/etc/systemd/resolved.conf.d/${file##*/}" ] || continue ;;
  esac
  if grep -Eq '^[[:space:]]*DNS[[:space:]]*=[[:space:]]*[^[:space:]]' "$file"; then
    echo "$file sets a global DNS server, so systemd-resolved would send the cluster's names to that server." \
      "Move the DNS= setting to the network interface, or use the recipe dnsmasq-forward or unbound." >&2
    exit 1
  fi
  if grep -Eq '^[[:space:]]*Domains[[:space:]]*=[[:space:]]*[^[:space:]]' "$file"; then
    echo "$file sets a global domain, so systemd-resolved would send that domain's names to the agent, which refuses them." \
      "Move the Domains= setting to the network interface, or use the recipe dnsmasq-forward or unbound." >&2
    exit 1
  fi
done
