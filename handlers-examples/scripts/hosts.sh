#!/bin/sh
# Keeps one line per member in /etc/hosts. Stdin has a line per member: name, address, role and tags, separated by tabs.
set -eu
export LC_ALL=C
file=$(realpath "${HOSTS_FILE:-/etc/hosts}")
case $SERF_EVENT in
  member-join | member-update | member-leave | member-reap) ;;
  *) exit 0 ;; # A failed member may return, so its name stays until it is reaped.
esac

# In a container or a sandbox, the file may be a mount point, even in a read-only directory. It is then written in place.
directory=$(dirname "$file") template=$file.XXXXXX in_place=
if [ -w "$file" ] && [ ! -w "$directory" ]; then template=${TMPDIR:-/tmp}/hosts.XXXXXX in_place=1; fi
copy_to() { if [ "$in_place" ]; then cat "$file" > "$1"; else cp -p "$file" "$1"; fi; }
replace_with() {
  chcon --reference="$file" "$1" 2> /dev/null || true # Keeps the SELinux label, if there is one.
  sync -d "$1" # Otherwise, a power cut after the rename can leave the file empty.
  if [ ! "$in_place" ] && mv "$1" "$file" 2> /dev/null; then
    sync -d "$directory" || true # Some file systems cannot sync a directory.
  else
    cat "$1" 1<> "$file" # Unlike >, this never empties the file.
    truncate -s "$(wc -c < "$1")" "$file"
    sync -d "$file"
  fi
}

lower() { printf %s "$1" | tr '[:upper:]' '[:lower:]'; }
host=$(lower "$(uname -n)")

new=$(mktemp "$template")
trap 'rm -f "$new"' EXIT
trap 'exit 1' INT TERM
copy_to "$new"
while IFS=$(printf '\t') read -r name address _; do
  case $name in '' | localhost | [.-]* | *[!A-Za-z0-9._-]*) printf 'Skipped invalid name: %s\n' "$name" >&2; continue ;; esac
  case $address in '' | *[!0-9a-f.:]*) echo "Skipped $name: invalid address" >&2; continue ;; esac
  case $SERF_EVENT in member-join | member-update) line="$address $name # member" ;; *) line= ;; esac
  # The line decides what `hostname -f` prints, so this host keeps its full name in front of the short one.
  if [ "$line" ] && [ "$(lower "$name")" = "$host" ]; then
    full=$(hostname -f 2> /dev/null) || full=
    case $full in *[!A-Za-z0-9._-]*) ;; "$name" | localhost*) ;; *.*) line="$address $full $name # member" ;; esac
  fi
  # Replace this member's marked line, however it is spaced: cloud-init writes "web1# member". A name that another line defines is never added.
  text=$(awk -v name="$name" -v line="$line" '
    { original = $0; marked = /#[ \t]*member[ \t\r]*$/; sub(/[#\r].*/, "") }
    marked && ($2 == name "" || NF == 3 && $3 == name "") { if (line) print line; line = ""; next }
    { print original; for (i = 2; i <= NF; i++) if (tolower($i) == tolower(name)) line = "" }
    END { if (line) print line }' "$new" && echo .)
  printf %s "${text%.}" > "$new"
done
cmp -s "$new" "$file" || replace_with "$new"
