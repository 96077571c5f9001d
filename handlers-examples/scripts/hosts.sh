#!/bin/sh
# Keeps one line per member in /etc/hosts. Stdin has a line per member: name, address, role and tags, separated by tabs.
set -eu
export LC_ALL=C
file=$(realpath "${HOSTS_FILE:-/etc/hosts}")
case $SERF_EVENT in
  member-join | member-update | member-leave | member-reap) ;;
  *) exit 0 ;; # A failed member may return, so its name stays until it is reaped.
esac
new=$(mktemp "$file.XXXXXX")
trap 'rm -f "$new"' EXIT
cp -p "$file" "$new"
while IFS=$(printf '\t') read -r name address _; do
  case $name in '' | [.-]* | *[!A-Za-z0-9.-]*) printf 'Skipped invalid name: %s\n' "$name" >&2; continue ;; esac
  case $address in '' | *[!0-9a-f.:]*) echo "Skipped $name: invalid address" >&2; continue ;; esac
  case $SERF_EVENT in member-join | member-update) line="$address $name # member" ;; *) line= ;; esac
  # Replace this member's marked line. A name that another line defines is never added.
  text=$(awk -v name="$name" -v line="$line" '
    $2 == name "" && / # member$/ { if (line) print line; line = ""; next }
    { print; sub(/[#\r].*/, ""); for (i = 2; i <= NF; i++) if (tolower($i) == tolower(name)) line = "" }
    END { if (line) print line }' "$new" && echo .)
  printf %s "${text%.}" > "$new"
done
# In a container, /etc/hosts is a mount point, which can only be written in place.
cmp -s "$new" "$file" || mv "$new" "$file" 2> /dev/null || cat "$new" > "$file"
