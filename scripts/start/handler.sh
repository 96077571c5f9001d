#!/bin/sh
# The event handler of `npm start`. Its output appears in the terminal, and an edit takes effect with the next event.
# Stdin has the payload of a user event or query, or one line per member: name, address, role and tags, separated by tabs.
echo "handler: $SERF_EVENT${SERF_USER_EVENT:+ $SERF_USER_EVENT}${SERF_QUERY_NAME:+ $SERF_QUERY_NAME}"
sed 's/^/  stdin: /'
