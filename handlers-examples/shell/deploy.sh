#!/bin/sh
# On 'reeve event deploy v42', points /srv/app/current at /srv/app/releases/v42.
set -eu
app=${APP_DIR:-/srv/app}
# With share_output, the sender sees the last line of stderr.
fail() { echo "$1" >&2; exit 1; }

# Any member can send the payload, so check it before you use it.
version=$(cat)
case $version in
  '' | .* | *[!A-Za-z0-9._-]*) fail 'Not deployed: the payload must be a version, such as v42' ;;
esac
[ -d "$app/releases/$version" ] || fail "Not deployed: $app/releases/$version is missing"

ln -sfn "releases/$version" "$app/next"
mv -T "$app/next" "$app/current"
# Reload your application here: systemctl reload app
echo "Deployed $version"
