#!/bin/sh
set -e
# --reload NGINX CONFIG PREFIX '-g DIRECTIVES' COMMAND... tests the whole configuration, and then runs the reload command.
if [ "$1" = --reload ]; then
    # The test opens nginx's logs and keys. That is impossible without root or in the sandbox, where / is not writable.
    if [ -w / ] && [ -x "$2" ] && [ -r "$3" ] && ! errors=$("$2" -t -q -c "$3" -p "$4" "$5" 2>&1); then
        case $errors in
            # EPERM, EACCES and EROFS come from other restrictions of the agent, which nginx does not have.
            *emerg*'(1: '* | *emerg*'(13: '* | *emerg*'(30: '* | *emerg*'Permission denied'*) ;;
            *)
                # A stopped nginx may be waiting for other files, and needs this one to start.
                if grep -qs '^nginx: master process' /proc/[0-9]*/cmdline; then
                    echo "$errors" >&2
                    exit 1
                fi
                ;;
        esac
    fi
    shift 5
    exec "$@"
fi
# Checks a staged file inside a minimal http block. The real configuration cannot be used: it still includes the old file.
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
