#!/bin/sh
# Keeps one server line per live member of a role in an existing HAProxy backend. Stdin: name, address, role and tags.
set -eu
export LC_ALL=C
file=$(realpath "${HAPROXY_CONFIG:-/etc/haproxy/haproxy.cfg}")
backend=${HAPROXY_BACKEND:-web} wanted=${HAPROXY_ROLE:-web} port=${HAPROXY_PORT:-80}
case $SERF_EVENT in member-*) ;; *) exit 0 ;; esac
new=$(mktemp "$file.XXXXXX") old=$(mktemp "$file.XXXXXX") restore=
# Without the rollback, a retry would find no change and skip the reload.
trap '[ -z "$restore" ] || mv "$old" "$file"; rm -f "$new" "$old"' EXIT
trap 'exit 1' INT TERM
cp -p "$file" "$new"
while IFS=$(printf '\t') read -r name address role tags; do
  case $name in '' | [.-]* | *[!A-Za-z0-9._-]*) printf 'Skipped invalid name: %s\n' "$name" >&2; continue ;; esac
  case $address in '' | *[!0-9a-f.:]*) echo "Skipped $name: invalid address" >&2; continue ;; *:*) address="[$address]" ;; esac
  case $SERF_EVENT/$role in member-join/"$wanted" | member-update/"$wanted") to=$address:$port ;; *) to= ;; esac
  case ,$tags in *,maint=[!,]*) to= ;; esac # The member is in maintenance mode.
  # Replace this member's marked line, or add it at the end of the backend unless an unmarked line has the server.
  text=$(awk -F '[ \t\r]+' -v backend="$backend" -v name="$name" -v to="$to" '
    function put() { if (inside && to) { print "    server", name, to, "check # member"; to = "" } }
    { original = $0; sub(/^[ \t]+/, "") }
    $1 ~ /^(backend|listen|frontend|defaults|global|resolvers|peers|userlist|mailers|cache|program|ring|http-errors)$/ {
      put(); found += inside = ($1 ~ /^(backend|listen)$/ && $2 == backend) }
    inside && $1 == "server" && / # member$/ && $2 == name "" { put(); next }
    inside && $1 == "server" && !/ # member$/ && ($2 == name "" || $3 == to) { to = "" }
    { print original }
    END { put(); exit !found }' "$new" && echo .) || { echo "$file has no backend $backend; set HAPROXY_BACKEND" >&2; exit 1; }
  printf %s "${text%.}" > "$new"
done
cmp -s "$new" "$file" && exit 0
haproxy -c -f "$new"
cp -p "$file" "$old"
restore=1
mv "$new" "$file"
sh -c "${HAPROXY_RELOAD:-systemctl try-reload-or-restart haproxy}"
restore=
