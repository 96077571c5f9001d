#!/bin/sh
# A state handler: writes the address of each live web server to a file. Needs jq.
set -eu
list=${LIST_FILE:-/var/lib/web-servers}

# The rename ensures that a reader never sees half a list.
jq -r '.members[].addr' > "$list.new"
mv "$list.new" "$list"
# Reload the program that reads the list here: systemctl reload app
