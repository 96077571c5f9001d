#!/bin/sh
# Usage: check-global-servers.sh TARGET [DOMAIN]
# Fails if a configuration file other than TARGET sets a global DNS server. systemd-resolved treats all global servers as
# equivalent and stays with the last server that answered, so it would send the cluster's names to the wrong server.
# Also fails if such a file sets a global domain other than the agent's DOMAIN, because its queries would go to the agent alone.
domain=$(echo "${2:-reeve}" | tr A-Z a-z)
domain=${domain%.}

# True if a network interface has the domain too. systemd-resolved then also asks that interface's servers.
is_on_a_link() {
  timeout 5 resolvectl domain 2>/dev/null | sed -n '/^Link/,$p' | tr ' ' '\n' | sed 's/^~//; s/\(.\)\.$/\1/' | grep -Fqix -- "$1"
}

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
  for entry in $(sed -n 's/^[[:space:]]*Domains[[:space:]]*=//p' "$file" | tr -d '"\r' | tr A-Z a-z); do
    name=${entry#\~}
    [ "$name" = . ] || name=${name%.}
    case .$name in *".$domain") continue ;; esac
    if is_on_a_link "$name"; then continue; fi
    echo "$file sets a global domain, $entry, so systemd-resolved would send that domain's names to the agent, which refuses them." \
      "Move the Domains= setting to the network interface, or use the recipe dnsmasq-forward or unbound." >&2
    exit 1
  done
done
