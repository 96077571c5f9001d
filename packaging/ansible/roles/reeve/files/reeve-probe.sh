#!/bin/sh
# Prints the state of this host as JSON. Keys appear only as SHA-256 digests.

holds() { if "$@" >/dev/null 2>&1; then echo true; else echo false; fi; }

digests() {
  grep -soE '[A-Za-z0-9+/=]{24,}' /etc/reeve/keyring | while read -r key; do
    printf '"%s"\n' "$(printf %s "$key" | sha256sum | cut -c-64)"
  done | paste -sd,
}

cat <<END
{
  "installed": $(holds command -v reeve),
  "enabled": $(holds systemctl is-enabled reeve),
  "active": $(holds systemctl is-active reeve),
  "alive": $(reeve members -status=alive 2>/dev/null | wc -l),
  "digests": [$(digests)],
  "retired": [$(grep -soE '"[0-9a-f]{64}"' /var/lib/reeve/retired-keys.json | paste -sd,)],
  "managed": $(cat /etc/reeve/ansible.managed 2>/dev/null || echo '{"scripts": [], "recipes": []}')
}
END
