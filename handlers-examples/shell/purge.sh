#!/bin/sh
# On 'reeve event purge index.html', deletes /var/cache/app/index.html.
set -eu
cache=${CACHE_DIR:-/var/cache/app}
# With share_output, the sender sees the last line of stderr.
fail() { echo "$1" >&2; exit 1; }

# Any member can send the payload, so check it before you use it.
page=$(cat)
case $page in
  '' | .* | *[!A-Za-z0-9._-]*) fail 'Not purged: the payload must be a file name, such as index.html' ;;
esac
[ -d "$cache" ] || fail "Not purged: $cache is missing"

rm -f "$cache/$page"
echo "Purged $page"
