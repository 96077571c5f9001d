#!/bin/sh
# Checks a staged file inside a minimal site. The real Caddyfile cannot be used: it still imports the old file, and
# validating it as root creates log files that Caddy's own user cannot open.
set -e
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat "$1" > "$work/upstreams"
printf ':80 {\n\treverse_proxy {\n\t\timport upstreams\n\t}\n}\n' > "$work/Caddyfile"
HOME=$work caddy validate --adapter caddyfile --config "$work/Caddyfile"
