#!/bin/sh
# Checks a staged file inside a minimal http block. The real configuration cannot be used: it still includes the old file.
set -e
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# A second argument names an adopted upstream. The rest of its file may depend on other files, so only the servers are checked.
if [ -n "${2:-}" ]; then
    {
        echo "upstream $2 { server 127.0.0.1:9 down;"
        sed -n '/^[[:space:]]*# BEGIN reeve /,/^[[:space:]]*# END reeve /p' "$1"
        echo '}'
    } > "$work/upstream.conf"
    set -- "$work/upstream.conf"
fi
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
