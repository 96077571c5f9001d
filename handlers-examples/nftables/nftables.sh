#!/bin/sh
# Usage: nftables.sh check|load FILE
# "check" validates a file of sets. "load" replaces the elements of those sets in every table that has them.
set -eu
PATH=$PATH:/usr/sbin:/sbin

check() {
  printf 'table inet reeve_check {\ninclude "%s"\n}\n' "$file" | nft --check --file -
}

# One run of nft is one transaction, so no packet sees a flushed set. If no table has the sets, the firewall reads the
# file when it is next loaded.
load() {
  # The rollback of the first render removes the file.
  [ -e "$file" ] || return 0
  loaded=$(nft --terse list sets)
  commands=$(printf '%s\n' "$loaded" | awk '
    NR == FNR { if ($1 == "set") managed[$2]; next }
    $1 == "table" { table = $2 " " $3 }
    $1 == "set" && ($2 in managed) { print "flush set", table, $2; tables[table] }
    END { for (table in tables) printf "table %s {\ninclude \"%s\"\n}\n", table, ARGV[1] }
  ' "$file" -)
  [ -z "$commands" ] || printf '%s\n' "$commands" | nft --file -
}

# The agent's sandbox lacks CAP_NET_ADMIN, so this script runs again in a transient unit. Errors return through a file,
# because --pipe and --wait need a D-Bus daemon. Without default dependencies, the unit also starts during a shutdown.
run_in_unit() {
  errors=$(mktemp "${file%/*}/.reeve-nft-XXXXXX")
  trap 'cat "$errors" >&2; rm -f "$errors"' EXIT
  trap 'exit 143' TERM
  systemd-run --quiet --collect --no-ask-password --service-type=oneshot --description="reeve: $step nftables sets" \
    --property=DefaultDependencies=no --property=TimeoutStartSec=20 --setenv=REEVE_NFT_ERRORS="$errors" \
    /bin/sh "$0" "$step" "$file"
}

case $#:${1:-} in
  2:check | 2:load) step=$1 file=$2 ;;
  *) echo "Usage: $0 check|load FILE" >&2; exit 2 ;;
esac

if [ -n "${REEVE_NFT_ERRORS:-}" ]; then
  "$step" 2> "$REEVE_NFT_ERRORS"
elif [ ! -d /run/systemd/system ] || nft list tables > /dev/null 2>&1; then
  "$step"
else
  run_in_unit
fi
