#!/bin/sh
# Checks a staged file inside a minimal http block. The real configuration cannot be used: it still includes the old file.
set -e
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat > "$work/nginx.conf" <<END
pid "$work/pid";
error_log stderr;
events {}
http {
    access_log off;
    include "$1";
}
END
# -e keeps the check out of the host's error log. nginx before 1.19.5 lacks it, and only warns if it cannot open that log.
if nginx -e stderr -v 2> /dev/null; then set -- -e stderr; else set --; fi
nginx -t -q "$@" -c "$work/nginx.conf"
