#!/bin/sh
# Keeps one server line per live member of a role in an existing HAProxy backend. Stdin: name, address, role and tags.
set -eu
export LC_ALL=C
file=$(realpath "${HAPROXY_CONFIG:-/etc/haproxy/haproxy.cfg}")
backend=${HAPROXY_BACKEND:-web} wanted=${HAPROXY_ROLE:-web} port=${HAPROXY_PORT:-80}
case $SERF_EVENT in member-*) ;; *) exit 0 ;; esac

# In a container or a sandbox, the file may be a mount point, even in a read-only directory. It is then written in place.
directory=$(dirname "$file") template=$file.XXXXXX in_place=
if [ -w "$file" ] && [ ! -w "$directory" ]; then template=${TMPDIR:-/tmp}/haproxy.XXXXXX in_place=1; fi
copy_to() { if [ "$in_place" ]; then cat "$file" > "$1"; else cp -p "$file" "$1"; fi; }
replace_with() {
  sync -d "$1" # Otherwise, a power cut after the rename can leave the file empty.
  if [ ! "$in_place" ] && mv "$1" "$file" 2> /dev/null; then
    sync -d "$directory" || true # Some file systems cannot sync a directory.
  else
    cat "$1" 1<> "$file" # Unlike >, this never empties the file.
    truncate -s "$(wc -c < "$1")" "$file"
    sync -d "$file"
  fi
}

new=$(mktemp "$template") old=$(mktemp "$template") restore=
# Without the rollback, a retry would find no change and skip the reload.
trap '[ -z "$restore" ] || cmp -s "$old" "$file" || replace_with "$old"; rm -f "$new" "$old"' EXIT
trap 'exit 1' INT TERM
copy_to "$new"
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
    inside && $1 == "server" && /[ \t]# member[ \t\r]*$/ && $2 == name "" { put(); next }
    inside && $1 == "server" && !/[ \t]# member[ \t\r]*$/ && ($2 == name "" || $3 == to) { to = "" }
    { print original }
    END { put(); exit !found }' "$new" && echo .) || { echo "$file has no backend $backend; set HAPROXY_BACKEND" >&2; exit 1; }
  printf %s "${text%.}" > "$new"
done
cmp -s "$new" "$file" && exit 0
haproxy -c -f "$new"
copy_to "$old"
restore=1
replace_with "$new"
sh -c "${HAPROXY_RELOAD:-systemctl try-reload-or-restart haproxy}"
restore=
