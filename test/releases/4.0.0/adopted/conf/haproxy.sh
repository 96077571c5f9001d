#!/bin/sh
# Applies a new configuration file to a running HAProxy. If only the servers of the managed backends left, returned, moved or
# changed weight, the script uses the admin socket. For any other change it runs the reload command.
#
#     haproxy-runtime.sh BACKEND RELOAD-COMMAND…
#     haproxy-runtime.sh --all RELOAD-COMMAND…       (manages every backend in the renderer's block)
#
# A drain, maintenance or weight that the operator set on the socket is kept in both cases, but only in the managed backends.
# A server that returns or joins is held back until it passes a check, and a reload keeps failed servers down.
# The socket is read from the file: stats socket /run/haproxy.sock level admin

RELOAD_WAIT_SECONDS=10
# Counted from a server's return, so that the waits of several backends overlap, and end before the drain of a shutdown does.
CHECK_WAIT_SECONDS=10
HELD_RECORD_SECONDS=600

backend=$1
shift
# An empty backend name stands for all backends in the block.
[ "$backend" != --all ] || backend=
renderer=${REEVE_RENDERER:-haproxy}
new=$REEVE_TARGET
old=${REEVE_OLD:-}
[ -z "${REEVE_FULL_RELOAD:-}" ] || old=
socket=$(awk '$1 == "stats" && $2 == "socket" && /[ \t]level[ \t]+admin/ {
    sub(/^unix@/, "", $3)
    if ($3 ~ /^\//) { print $3; exit }
}' "$new")
# HAProxy does not record who put a server into maintenance, so the last plan is kept here, after the PID that it applies to.
saved=$(dirname -- "$new")/.$(basename -- "$new").reeve-servers-${backend:-all-$renderer}
# The servers that were held back recently: name, time, and health counter at that time.
held=$(dirname -- "$new")/.$(basename -- "$new").reeve-held-${backend:-all-$renderer}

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

# Sends the commands on standard input, in lines that fit HAProxy's buffer.
send() {
    awk '/^set / { line = line $0 ";" } length(line) > 4000 { print line; line = "" } END { if (line != "") print line }' |
        while read -r commands; do ask "$commands" > /dev/null; done
}

# The plan has one line per server. A value of "-" means none. Other releases read the first six columns of a saved plan.
PLAN_COLUMNS='BEGIN {
    NAME = 1                                        # BACKEND/SERVER
    LISTED = 2                                      # 1 if the file lists the server
    ADDRESS = 3; WEIGHT = 4                         # from the file
    OWN_STATE = 5; OWN_WEIGHT = 6                   # what the operator has set on the socket
    SET_ADDRESS = 7; SET_WEIGHT = 8; SET_STATE = 9  # what to set now
    HOLD = 10                                       # the health that holds the server back until it passes a check
    LEAVES = 11                                     # 1 if this change removes the server
    OPTIONS = 12                                    # the other words of its line, joined by commas
}'

# The awk programs read several tables, each after a line "@ TITLE". The table "running" is the output of "show servers state".
READ_TABLES='
    function backend_of(server) { return substr(server, 1, index(server, "/") - 1) }
    function is_backup(words) { return words ~ /,backup(,|$)/ }
    function set(server, setting) { print "set server " server " " setting }
    $1 == "@" { table = $2; next }
    NF == 0 { next }
    table == "running" { answered = 1 }
    table == "running" && $1 != "#" && NF >= 19 {
        name = $2 "/" $4
        address[name] = ($5 ~ /:/ ? "[" $5 "]" : $5) ":" $19
        health[name] = $6 == 0 ? "down" : $6 == 3 ? "stopping" : "up"
        state[name] = $7 % 2 ? "maint" : int($7 / 8) % 2 ? "drain" : "ready"
        weight[name] = $8
        last_check[name] = $12 == 2 ? "failed" : $12 == 3 ? "passed" : $12 == 4 ? "disable-on-404" : "none"
        counter[name] = $13
        has_check[name] = int($14 / 4) % 2
        serves[name] = health[name] == "up" && state[name] == "ready" && $8 > 0
    }
'

# Usage: with_tables PROGRAM [VARIABLE=VALUE…]
with_tables() {
    program=$1
    shift
    awk -v prefix="${backend:+$backend/}" "$PLAN_COLUMNS$READ_TABLES$program" "$@" -
}

text_table() { printf '@ %s\n%s\n' "$1" "$2"; }
file_table() { echo "@ $1"; [ ! -r "$2" ] || cat -- "$2"; }
running_table() { echo '@ running'; ask "show servers state $1"; }

# Succeeds if a line of the plan meets an awk condition.
plan_has() {
    text_table plan "$plan" | with_tables "$1 { found = 1 } END { exit !found }"
}

# Prints a configuration file as a table with these lines:
#     server NAME ADDRESS WEIGHT OPTIONS    a server of a managed backend
#     uses FEATURE BACKEND                  without a backend, the feature is in a defaults section, and counts for all
#     text LINE                             any other line
config_table() {
    echo "@ $1"
    awk -v backend="$backend" -v renderer="$renderer" '
        { sub(/\r$/, "") }
        /^[ \t]*# No member is in service\.$/ { next }
        NR == 1 || $1 == "defaults" { default_weight = 1 }
        $3 == "reeve" && $4 == renderer && $2 ~ /^(BEGIN|END)$/ {
            in_block = $2 == "BEGIN"
            if (backend == "") inside = 0
        }
        $1 ~ /^(global|defaults|frontend|backend|listen|peers|resolvers|userlist|mailers|cache|program|ring|http-errors|fcgi-app|log-forward|log-profile|crt-store|traces|acme|healthcheck|namespace_list|loggers|http-hardening)$/ {
            header = $0
            sub(/[ \t]#.*/, "")
            section = $2
            gsub(/["\047]/, "", section)
            inside = $1 ~ /^(backend|listen)$/ && (backend == "" ? in_block : section == backend)
            applies = inside || $1 == "defaults"
            scope = inside ? section : ""
            # A section inherits "option persist" from the defaults section that it names, or else from the last one.
            parent = $(NF - 1) == "from" ? "defaults " $NF : $1 == "defaults" ? "" : last_defaults
            proxy = $1 " " section
            persists[proxy] = persists[parent]
            if ($1 == "defaults") last_defaults = proxy
            if (inside) managed[section] = proxy
            $0 = header
        }
        !inside || $1 != "server" { print "text", $0 }
        !applies { next }
        { sub(/[ \t]#.*/, "") }
        $1 ~ /^(cookie|stick|use-server|persist)$/ { print "uses stickiness", scope }
        /^[ \t]*(no[ \t]+)?option[ \t]+persist[ \t]*$/ { persists[proxy] = $1 != "no" }
        $1 ~ /^(default-)?server$/ { for (i = 2; i <= NF; i++) if ($i ~ /^(on-marked-down|agent-check)$/) print "uses", $i, scope }
        $1 == "default-server" { for (i = 2; i < NF; i++) if ($i == "weight") default_weight = $(i + 1) }
        inside && $1 == "server" {
            share = default_weight
            rest = "-"
            for (i = 4; i <= NF; i++) {
                if ($i == "weight") share = $(++i)
                else if ($i == "guid") i++
                else if ($i == "id") rest = rest "," $(i++)
                else rest = rest "," $i
            }
            print "server", section "/" $2, $3, share, rest
        }
        END { for (section in managed) if (persists[managed[section]]) print "uses persist", section }' "$2"
}

# The saved plan overrides the old file, which lacks the removed servers, and which another program may have replaced.
READ_VERSIONS='
    function uses(feature, server) { return ((feature, backend_of(server)) in used) || ((feature, "") in used) }
    table ~ /^(old|new)$/ && $1 == "text" { text[table] = text[table] "\n" $0 }
    table ~ /^(old|new)$/ && $1 == "uses" { used[$2, $3] }
    table == "old" && $1 == "server" {
        names[$2]; was_listed[$2] = 1; old_address[$2] = $3; old_weight[$2] = $4; old_options[$2] = $5
    }
    table == "new" && $1 == "server" {
        names[$2]; listed[$2] = 1; new_address[$2] = $3; new_weight[$2] = $4; new_options[$2] = $5; count++
    }
    table == "saved" && NF == 1 { is_current = $1 == pid; next }
    table == "saved" && is_current {
        name = prefix $NAME
        names[name]; was_listed[name] = $LISTED; old_address[name] = $ADDRESS; old_weight[name] = $WEIGHT
        saved_state[name] = $OWN_STATE; saved_weight[name] = $OWN_WEIGHT
        if (NF >= OPTIONS) old_options[name] = $OPTIONS
    }'

# If the file did not list a server, its maintenance or its weight of 0 comes from this script, and not from the operator.
OPERATOR_SETTINGS='
    function is_disabled(server) { return (server in state) && !was_listed[server] && state[server] == "maint" }
    function is_parked(server) { return (server in state) && !was_listed[server] && weight[server] == 0 }
    function own_state(server) {
        if ((server in state) && !is_disabled(server)) return state[server] == "ready" ? "-" : state[server]
        return (server in saved_state) ? saved_state[server] : "-"
    }
    function own_weight(server) {
        if (!(server in state) || is_parked(server)) return (server in saved_weight) ? saved_weight[server] : "-"
        # An interrupted run may have returned the server already.
        if (!was_listed[server] && listed[server] && weight[server] == new_weight[server]) return "-"
        return (server in old_weight) && weight[server] != old_weight[server] ? weight[server] : "-"
    }'

PLAN_LISTED='
    # A server that replaces the serving ones, as in a renaming or a blue/green switch, is needed at once.
    function can_wait(server, section) {
        if (!(server in state)) return (section in keeps_any) && !(section in loses)
        if (!is_disabled(server) && !is_parked(server)) return 0
        if (!is_disabled(server) && health[server] == "down") return 1
        return (section in loses) ? (section in keeps_active) : (section in keeps_any)
    }
    function plan_listed(server) {
        $LISTED = 1; $ADDRESS = new_address[server]; $WEIGHT = new_weight[server]; $OPTIONS = new_options[server]
        # The socket can neither add a server nor change its options.
        if (!(server in state) || $OPTIONS != old_options[server]) reload = 1
        if ((server in state) && $ADDRESS != old_address[server]) $SET_ADDRESS = $ADDRESS
        $SET_WEIGHT = $OWN_WEIGHT == "-" ? $WEIGHT : $OWN_WEIGHT
        $SET_STATE = $OWN_STATE == "-" && is_disabled(server) ? "ready" : $OWN_STATE
        # One passed check ends "stopping", but only "down" keeps sticky clients away.
        if ($OWN_STATE == "-" && can_wait(server, backend_of(server))) $HOLD = uses("stickiness", server) ? "down" : "stopping"
    }'

PLAN_ABSENT='
    function plan_absent(server) {
        $ADDRESS = old_address[server]; $WEIGHT = old_weight[server]; $OPTIONS = old_options[server]
        if (!was_listed[server]) return
        $LEAVES = 1
        # An agent that answers "ready" or a weight would undo the removal.
        if (uses("agent-check", server)) reload = 1
        # With "option persist", HAProxy sends sticky clients even to a server in maintenance.
        else if (uses("persist", server) && uses("stickiness", server)) reload = 1
        else if (!uses("on-marked-down", server)) $SET_STATE = "maint"
        # Maintenance would close the open sessions. A weight of 0 leaves that to the check, but does not stop sticky clients.
        else if (uses("stickiness", server)) reload = 1
        else { $SET_WEIGHT = 0; $WEIGHT = 0 }
    }'

# Prints the plan, and fails if the change needs a reload.
make_plan() {
    { config_table old "${old:-$new}"; config_table new "$new"; file_table saved "$saved"; running_table "$backend"; } |
        with_tables "$READ_VERSIONS$OPERATOR_SETTINGS$PLAN_LISTED$PLAN_ABSENT"'
        END {
            for (name in names) if (was_listed[name] && serves[name]) {
                if (!listed[name]) { loses[backend_of(name)]; continue }
                keeps_any[backend_of(name)]
                if (!is_backup(new_options[name])) keeps_active[backend_of(name)]
            }
            for (name in names) {
                $0 = name " 0 - - " own_state(name) " " own_weight(name) " - - - - 0 -"
                if (listed[name]) plan_listed(name)
                else plan_absent(name)
                if (listed[name] || (name in state) || $OWN_STATE != "-" || $OWN_WEIGHT != "-") print
            }
            exit (reload || count == 0 || text["old"] != text["new"])
        }' pid="$pid"
}

# Prints the commands that HAProxy still needs to match the plan. Fails if it does not respond.
# The argument selects the commands: "listed" (which includes the holds), "absent" or "all".
pending() {
    { running_table "$backend"; text_table plan "$plan"; } | with_tables '
        table == "plan" && ($NAME in state) && (step == "all" || step == ($LISTED ? "listed" : "absent")) {
            if ($SET_ADDRESS != "-" && $SET_ADDRESS != address[$NAME]) {
                match($SET_ADDRESS, /:[0-9]+$/)
                host = substr($SET_ADDRESS, 1, RSTART - 1)
                gsub(/[][]/, "", host)
                set($NAME, "addr " host " port " substr($SET_ADDRESS, RSTART + 1))
            }
            if (step == "listed" && $HOLD != "-" && has_check[$NAME] && !(serves[$NAME] && last_check[$NAME] == "passed")) {
                # HAProxy ignores a new health during maintenance.
                if (state[$NAME] == "maint") set($NAME, "state drain")
                set($NAME, "health " $HOLD)
            }
            if ($SET_WEIGHT != "-" && $SET_WEIGHT != weight[$NAME]) set($NAME, "weight " $SET_WEIGHT)
            if ($SET_STATE != "-" && $SET_STATE != state[$NAME]) set($NAME, "state " $SET_STATE)
        }
        END { exit !answered }' step="$1"
}

record_holds() {
    plan_has '$HOLD != "-"' || return 0
    { running_table "$backend"; text_table plan "$plan"; file_table held "$held"; } | with_tables '
        table == "plan" && $HOLD != "-" && has_check[$NAME] { print $NAME, now, counter[$NAME]; renewed[$NAME] }
        table == "held" && !($1 in renewed) && now - $2 < max_age + 0 { print }
    ' now="$(date +%s)" max_age="$HELD_RECORD_SECONDS" > "$held.new" && mv -f "$held.new" "$held"
}

# Prints "wait" while a removal must wait for a held server, and the commands for the held servers that are needed now.
review_holds() {
    { running_table "$backend"; text_table plan "$plan"; file_table held "$held"; } | with_tables '
        table == "plan" && $LEAVES { loses[backend_of($NAME)] }
        table == "plan" && $LISTED {
            if (serves[$NAME] && !is_backup($OPTIONS)) keeps_active[backend_of($NAME)]
            if (state[$NAME] == "ready" && health[$NAME] != "up") is_held[$NAME]
        }
        table == "held" && ($1 in is_held) && (backend_of($1) in loses) {
            name = $1; age = now - $2; first_counter = $3
            if (age < 0 || age >= max_age + 0 || last_check[name] == "disable-on-404") next
            is_needed = !(backend_of(name) in keeps_active)
            # A failed check lowers the counter, unless it is 0.
            is_unchecked = counter[name] == first_counter && (first_counter > 0 || last_check[name] != "failed")
            if (health[name] == "down" && counter[name] > 0) set(name, "health up")
            else if (is_needed && age < max_wait + 0) print "wait"
            else if (is_needed && is_unchecked) set(name, "health up")
        }' now="$(date +%s)" max_wait="$CHECK_WAIT_SECONDS" max_age="$HELD_RECORD_SECONDS"
}

# Delays the removal of the last active server until HAProxy uses a held server.
await_held_servers() {
    [ -s "$held" ] && plan_has '$LEAVES' || return 0
    while :; do
        review=$(review_holds)
        printf '%s\n' "$review" | send
        printf '%s\n' "$review" | grep -qx wait || return 0
        sleep 0.25
    done
}

# Fails if HAProxy refused a command.
apply_plan() {
    { echo "$pid"; text_table plan "$plan" | with_tables '{ print substr($0, length(prefix) + 1) }'; } > "$saved.new" || return
    pending listed | send
    record_holds
    await_held_servers
    # If the script is stopped during the wait, its next run must find the removals still to do.
    mv -f "$saved.new" "$saved" || return
    pending absent | send
    refused=$(pending all) && [ -z "$refused" ]
}

# Prints the backend, address and health of the failed and held servers in all backends. An adoption may change their names.
unready_servers() {
    running_table '' | with_tables '
        END {
            for (name in state) if (health[name] == "up") works[backend_of(name), address[name]]
            for (name in state) {
                if (!has_check[name] || state[name] == "maint" || ((backend_of(name), address[name]) in works)) continue
                if (health[name] == "stopping" || counter[name] == 0) print backend_of(name), address[name], health[name]
            }
        }'
}

restore_health() {
    [ -n "$unready" ] || return 0
    { text_table unready "$unready"; running_table ''; } | with_tables '
        table == "unready" { earlier[$1, $2] = $3 }
        END {
            for (name in state) {
                wanted = earlier[backend_of(name), address[name]]
                if (wanted != "" && has_check[name] && last_check[name] == "none") set(name, "health " wanted)
            }
        }' | send
}

without_servers() {
    grep -Ev '^[[:space:]]*(server[[:space:]]|#)' "$1"
}

# A new process knows only the file. The argument is the number of seconds to wait until it has taken over the socket.
restore_in_new_process() {
    before=$pid
    deadline=$(($(date +%s) + $1))
    until pid=$(running_pid) && [ -n "$pid" ] && [ "$pid" != "$before" ]; do
        [ "$(date +%s)" -lt "$deadline" ] || return
        sleep 0.05
    done
    restore_health
    apply_plan
}

plan=
unready=
if [ -S "$socket" ] && pid=$(running_pid) && [ -n "$pid" ]; then
    if plan=$(make_plan) && [ -n "$old" ] && apply_plan; then exit 0; fi
    await_held_servers
    # Any other change of the file may have repaired a check.
    if [ -n "$old" ] && [ "$(without_servers "$old")" = "$(without_servers "$new")" ]; then unready=$(unready_servers); fi
elif [ -S "$socket" ] && [ ! -w "$socket" ]; then
    echo "Cannot write to $socket, so HAProxy is reloaded, and forgets its checks. Give the agent's user access to the socket." >&2
fi
[ $# -gt 0 ] || exit 0

IS_MANUAL='$OWN_STATE != "-" || $OWN_WEIGHT != "-"'
plan=$(text_table plan "$plan" | with_tables "$IS_MANUAL"' || $SET_STATE == "ready" || $HOLD != "-" { $LEAVES = 0; print }')
if [ -z "$plan$unready" ]; then
    "$@" || exit
    rm -f "$saved"
    exit 0
fi

# The new process may get requests long before the reload command returns, or only afterwards.
restore_in_new_process "$RELOAD_WAIT_SECONDS" &
restorer=$!
"$@" || {
    status=$?
    kill "$restorer" 2> /dev/null
    exit "$status"
}
if ! wait "$restorer" && ! restore_in_new_process 1 && plan_has "$IS_MANUAL"; then
    # Failing here would roll the file back and reload again, which would not restore the settings either.
    echo "Cannot restore the manual server settings of backend ${backend:-(all)} after the reload." \
        "Drained servers may receive traffic. Check 'show servers state $backend' on $socket." >&2
fi
