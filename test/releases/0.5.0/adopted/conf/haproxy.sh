#!/bin/sh
# Applies a new configuration file to a running HAProxy. If only the servers of the managed backends left, returned, moved or
# changed weight, the script uses the admin socket. For any other change it runs the reload command.
#
#     haproxy-runtime.sh BACKEND RELOAD-COMMAND…
#     haproxy-runtime.sh --all RELOAD-COMMAND…       (manages every backend in the renderer's block)
#
# A drain, maintenance or weight that the operator set on the socket is kept in both cases.
# The socket is read from the file: stats socket /run/haproxy/admin.sock level admin

RELOAD_WAIT_SECONDS=10

backend=$1
shift
# An empty backend name stands for all backends in the block.
[ "$backend" != --all ] || backend=
renderer=${REEVE_RENDERER:-haproxy}
new=$REEVE_TARGET
old=${REEVE_OLD:-}
socket=$(awk '$1 == "stats" && $2 == "socket" && /[ \t]level[ \t]+admin/ {
    sub(/^unix@/, "", $3)
    if ($3 ~ /^\//) { print $3; exit }
}' "$new")
# HAProxy does not record who put a server into maintenance, so the last plan is kept here, after the PID that it applies to.
saved=$(dirname -- "$new")/.$(basename -- "$new").reeve-servers-${backend:-all-$renderer}

# Prints the response to one line of commands.
ask() {
    if command -v socat > /dev/null; then
        printf '%s\n' "$1" | socat -t 5 - "UNIX-CONNECT:$socket"
    else
        perl -MIO::Socket::UNIX -e '
            alarm 5;
            my $haproxy = IO::Socket::UNIX->new(Peer => $ARGV[0]) or exit 1;
            print $haproxy "$ARGV[1]\n";
            print while <$haproxy>;
        ' "$socket" "$1"
    fi 2> /dev/null
}

running_pid() {
    ask 'show info' | awk '$1 == "Pid:" { print $2 }'
}

# Reads "show servers state". With --all, the name of a server is BACKEND/SERVER.
# Bit 0 of the admin state is a forced maintenance, and bit 3 is a forced drain.
READ_RUNNING='
    function key(section, server) { return backend == "" ? section "/" server : server }
    part == "running" && $1 != "#" && (backend == "" || $2 == backend) && NF >= 19 {
        name = key($2, $4)
        address[name] = ($5 ~ /:/ ? "[" $5 "]" : $5) ":" $19
        state[name] = $7 % 2 ? "maint" : int($7 / 8) % 2 ? "drain" : "ready"
        weight[name] = $8
    }'

# Prints one line per server, and fails if the change needs a reload. A value of "-" means none. The columns are:
#     name; 1 if the file lists the server; address and weight in the file; state and weight that the operator set;
#     address, weight and state to set now.
make_plan() {
    previous=$saved
    [ -r "$previous" ] || previous=/dev/null
    ask "show servers state $backend" | awk -v backend="$backend" -v renderer="$renderer" -v pid="$pid" "$READ_RUNNING"'
        part == "old" || part == "new" {
            sub(/\r$/, "")
            if (FNR == 1 || $1 == "defaults") default_weight = 1
            if ($3 == "reeve" && $4 == renderer && $2 ~ /^(BEGIN|END)$/) {
                in_block = $2 == "BEGIN"
                if (backend == "") inside = 0
            }
            if ($1 ~ /^(global|defaults|frontend|backend|listen|peers|resolvers|ring)$/) {
                section = $2
                inside = $1 ~ /^(backend|listen)$/ && (backend == "" ? in_block : section == backend)
                inherited = inside || $1 == "defaults"
            }
            if (inherited && $1 == "default-server") for (i = 2; i < NF; i++) if ($i == "weight") default_weight = $(i + 1)
            if (!inside || $1 != "server") { text[part] = text[part] "\n" $0; next }
            share = default_weight
            rest = ""
            for (i = 4; i <= NF; i++) {
                if ($i == "weight") share = $(++i)
                else if ($i == "id" || ($i == "cookie" && $(i + 1) == $2)) rest = rest " " $(i++)
                else rest = rest " " $i
            }
            # The socket cannot change the options of a server.
            if ((section in options) && rest != options[section]) reload = 1
            options[section] = rest
            name = key(section, $2)
            names[name]
            if (part == "old") { was_listed[name] = 1; old_address[name] = $3; old_weight[name] = share }
            else { listed[name] = 1; new_address[name] = $3; new_weight[name] = share; count++ }
        }
        part == "saved" && FNR == 1 { current = $1 == pid; next }
        part == "saved" && current {
            names[$1]
            was_listed[$1] = $2; old_address[$1] = $3; old_weight[$1] = $4; saved_state[$1] = $5; saved_weight[$1] = $6
        }
        END {
            for (name in names) {
                running = name in state
                own_state = name in saved_state ? saved_state[name] : "-"
                own_weight = name in saved_weight ? saved_weight[name] : "-"
                # The maintenance of a server that the file did not list was set by this script.
                removed = running && !was_listed[name] && state[name] == "maint"
                if (running && !removed) own_state = state[name] == "ready" ? "-" : state[name]
                if (running) own_weight = (name in old_weight) && weight[name] != old_weight[name] ? weight[name] : "-"
                if (listed[name]) {
                    if (!running) reload = 1
                    print name, 1, new_address[name], new_weight[name], own_state, own_weight,
                        (running && new_address[name] != old_address[name] ? new_address[name] : "-"),
                        (own_weight == "-" ? new_weight[name] : own_weight),
                        (own_state == "-" && removed ? "ready" : own_state)
                } else if (running || own_state != "-" || own_weight != "-") {
                    print name, 0, old_address[name], old_weight[name], own_state, own_weight,
                        "-", "-", (was_listed[name] ? "maint" : "-")
                }
            }
            exit (reload || count == 0 || text["old"] != text["new"])
        }
    ' part=old "${old:-$new}" part=new "$new" part=saved "$previous" part=running -
}

# Prints the commands that HAProxy still needs to match the plan, in lines that fit its buffer. Fails if it does not respond.
pending() {
    { printf '%s\n' "$plan" | sed 's/^/plan /'; ask "show servers state $backend"; } | awk -v backend="$backend" '
        $1 == "plan" { to_address[$2] = $8; to_weight[$2] = $9; to_state[$2] = $10; next }
        { part = "running" }'"$READ_RUNNING"'
        function set(name, setting) {
            line = line "set server " (backend == "" ? "" : backend "/") name " " setting ";"
            if (length(line) > 4000) { print line; line = "" }
        }
        END {
            for (name in state) {
                if (!(name in to_state)) continue
                if (to_address[name] != "-" && to_address[name] != address[name]) {
                    match(to_address[name], /:[0-9]+$/)
                    host = substr(to_address[name], 1, RSTART - 1)
                    gsub(/[][]/, "", host)
                    set(name, "addr " host " port " substr(to_address[name], RSTART + 1))
                }
                if (to_weight[name] != "-" && to_weight[name] != weight[name]) set(name, "weight " to_weight[name])
                if (to_state[name] != "-" && to_state[name] != state[name]) set(name, "state " to_state[name])
            }
            if (line != "") print line
            exit (part != "running")
        }'
}

# Fails if HAProxy refused a command.
apply_plan() {
    printf '%s\n' "$pid" "$plan" > "$saved.new" && mv -f "$saved.new" "$saved" || return
    pending | while read -r commands; do ask "$commands" > /dev/null; done
    refused=$(pending) && [ -z "$refused" ]
}

# A reload command may return before the new process has taken over the socket.
wait_for_new_process() {
    before=$pid
    deadline=$(($(date +%s) + RELOAD_WAIT_SECONDS))
    until pid=$(running_pid) && [ -n "$pid" ] && [ "$pid" != "$before" ]; do
        [ "$(date +%s)" -lt "$deadline" ] || return
        sleep 0.05
    done
}

plan=
if [ -S "$socket" ] && pid=$(running_pid) && [ -n "$pid" ]; then
    if plan=$(make_plan) && [ -n "$old" ] && apply_plan; then exit 0; fi
fi
[ $# -gt 0 ] || exit 0
"$@" || exit

# A new process knows only the file, so the operator's settings are applied again.
plan=$(printf '%s\n' "$plan" | awk 'NF && ($5 != "-" || $6 != "-" || $9 == "ready")')
if [ -z "$plan" ]; then
    rm -f "$saved"
elif ! { wait_for_new_process && apply_plan; }; then
    # Failing here would roll the file back and reload again, which would not restore the settings either.
    echo "Cannot restore the manual server settings of backend ${backend:-(all)} after the reload." \
        "Drained servers may receive traffic. Check 'show servers state $backend' on $socket." >&2
fi
