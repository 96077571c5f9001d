#!/bin/bash
# freeze.sh CHECKOUT NAME: runs the release built in CHECKOUT, and saves its state and its route in test/releases/NAME. Needs root.
# It runs in its own network, mount and UTS namespaces, so that the files name no path, address or user of this host.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
[ -n "${FREEZE_INSIDE:-}" ] || FREEZE_INSIDE=1 exec unshare --net --mount --uts bash "$0" "$(readlink -f "$1")" "$2"
program=$1/dist/bin/agent.js out=$here/$2/state

ip link set lo up
hostname web1
mount -t tmpfs -o mode=755 tmpfs /mnt
cd /mnt
echo 00000000-0000-4000-8000-000000000001 >boot-id
mount --bind boot-id /proc/sys/kernel/random/boot_id
trap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT
export HOME=/mnt XDG_RUNTIME_DIR=/mnt REEVE_PLAIN=1

reeve() { SERF_RPC_ADDR=unix:/mnt/state/rpc.sock node "$program" "$@"; }
has_key() { node "$program" config schema | grep "\"$1\": {" >/dev/null; }
has_roster() { grep -q '"roster"' state/peers.json 2>/dev/null; }
has_member_record() { node "$program" handlers -help 2>&1 | grep -w sync >/dev/null; }
has_lost_events() { node "$program" handlers -help 2>&1 | grep -e -lost >/dev/null; }
has_dismiss() { node "$program" handlers -help 2>&1 | grep -w dismiss >/dev/null; }
has_adoption() { node "$program" recipe add -help 2>&1 | grep 'existing backend' >/dev/null; }
await() {
  for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
  echo "Timed out waiting for: $*" >&2
  tail -n 20 ./*.log >&2
  exit 1
}

# These keys are examples: 32 bytes of "1" and of "2".
first=$(printf '1%.0s' {1..32} | base64) second=$(printf '2%.0s' {1..32} | base64)
mkdir -m 700 state conf
for keyring in state/keyring web2.keys web3.keys; do (umask 077; echo "[\"$first\"]" >$keyring); done
echo '{"role":"web"}' >state/tags
printf '{%% for m in members %%}\n{{ m.addr }} {{ m.name }}\n{%% endfor %%}\n' >hosts.liquid
echo '127.0.0.1 localhost' >hosts
cat >conf/base.json <<'JSON'
{
  "handlers": {
    "deploy": { "run": "cat; echo; touch /mnt/deployed", "events": ["user:deploy"] },
    "view": { "kind": "state", "run": "cat >/dev/null", "guards": { "max_removed": "50%" } }
  },
  "renderers": {
    "hosts": { "template": "/mnt/hosts.liquid", "target": "/mnt/hosts", "block": { "unique": "name" }, "guards": { "require_quorum": "50%" } }
  }
}
JSON
if has_key duties; then
  echo '{ "checks": { "service": { "run": "true", "passes": 1 } }, "duties": { "nightly": { "run": "touch /mnt/owned", "grace": "2s" } } }' >conf/more.json
fi
if has_key jobs; then
  cat >conf/more.json <<'JSON'
{
  "checks": { "service": { "run": "true", "passes": 1 } },
  "duties": {
    "nightly": { "run": "touch /mnt/owned", "grace": "2s" },
    "vip": { "run": "[ $SERF_EVENT = duty-lost ] || touch /mnt/leased", "lease": "10s", "voters": ["web1"] }
  },
  "handlers": { "pool": { "kind": "state", "run": "cat >/dev/null", "members": { "provides": "web" }, "guards": { "max_removed": "50%" } } },
  "services": { "web": { "port": 8080 } },
  "jobs": {
    "report": { "run": "cat; seq 1000" },
    "upgrade": { "run": "echo broken; exit 3", "drain": true, "drain_wait": "100ms" }
  }
}
JSON
fi
if has_member_record; then
  # The handler `stuck` fails every removal, so the record keeps the departed members.
  cat >conf/lists.json <<'JSON'
{
  "handlers": {
    "list": { "run": "cat >/dev/null", "events": ["member-join", "member-leave", "member-failed"] },
    "stuck": { "run": "[ $SERF_EVENT = member-join ]", "events": ["member-join", "member-leave", "member-failed"] }
  }
}
JSON
fi
if has_lost_events; then
  echo '{ "handlers": { "migrate": { "run": "exit 3", "events": ["user:migrate"] } } }' >conf/lost.json
fi
if has_dismiss; then
  echo '{ "handlers": { "purge": { "run": "exit 4", "events": ["user:purge"] } } }' >conf/dismissed.json
fi

node "$program" run -node=web1 -bind=127.0.0.1 -profile=local -config-dir=conf -state-dir=/mnt/state \
  -keyring-file=state/keyring -tags-file=state/tags >web1.log 2>&1 &
web1=$!
await reeve members
for n in 2 3; do
  node "$program" run -node=web$n -bind=127.0.0.$n -rpc-addr=127.0.0.$n:7373 -profile=local -keyring-file=web$n.keys -tag=role=web -join=127.0.0.1 >web$n.log 2>&1 &
  await grep web$n hosts
done
web3=$!
reeve keys -install="$second"
if has_lost_events; then
  reeve event -wait migrate v6 || true
  reeve event -wait migrate v7 || true
  await grep -r v7 state --include='*lost-events.json*'
  reeve keys -use="$second"
  reeve keys -use="$first"
  await test -e state/retired-keys.json
fi
if has_dismiss; then
  reeve event -wait purge all || true
  reeve handlers dismiss purge
fi
reeve tags -set city=Zürich
reeve event -coalesce=false deploy v42
await test -e deployed
await grep web3 state/guards/handler-view.json
if has_key jobs; then
  await test -e leased
  reeve setting set color green
  reeve setting set old value
  reeve setting delete old
  reeve services register -name=api -id=api-2 -port=9002 -tag=blue -weight=5
  reeve maint on -service=api migration
  echo 'some input' | reeve job run -stdin report weekly
  # The failed run keeps the host drained, which releases its duties.
  cp state/duties.json duties.json
  reeve job run -stdin=false -batch=1 -min-healthy=0 upgrade v43 || true
fi
if has_roster; then
  # A member that leaves adds a departure to the roster.
  node "$program" run -node=web4 -bind=127.0.0.4 -rpc-addr=127.0.0.4:7373 -profile=local -encrypt="$first" -state-dir=/mnt/web4 \
    -tag=role=db -join=127.0.0.1 >web4.log 2>&1 &
  await grep web4 hosts
  kill -INT $!
  await grep '"node":"web4"' state/peers.json
fi
kill -9 $web3
await grep 'not-alive: web3' state/serf.snapshot
! has_lost_events || await grep 'web3.*told.*failingSince' state/handler-members.jsonl
if has_key duties; then
  await test -e owned
  # Maintenance releases the duty, so the file is saved while it still lists the duty.
  [ -e duties.json ] || cp state/duties.json duties.json
  reeve maint on new disk
fi
kill -TERM $web1
wait $web1 || true
[ ! -e duties.json ] || cp duties.json state/

rm -rf "$out" state/*.lock state/*.sock
mkdir -p "$out"
cp -r state/. "$out"

# `join` saves a route only to a member on another host, so that member gets its own network namespace.
if has_roster; then
  unshare --net sleep 300 &
  other=$!
  await grep sleep /proc/$other/comm
  ip link add eth1 up type veth peer name eth0 netns $other
  ip address add 10.0.0.1/24 dev eth1
  nsenter -t $other -n sh -c 'ip address add 10.0.0.2/24 dev eth0; ip link set eth0 up; ip link set lo up'
  nsenter -t $other -n node "$program" run -node=seed -bind=10.0.0.2 -encrypt="$first" -state-dir=/mnt/seed >seed.log 2>&1 &
  await reeve token -rpc-addr=unix:/mnt/seed/rpc.sock
  mkdir joined
  reeve token -rpc-addr=unix:/mnt/seed/rpc.sock | grep -o 'reeve1-[^ ]*' | node "$program" join -config-dir=joined -
  install -D -m 644 joined/route "$here/$2/conf/route"
fi

# A host with that route, but with no join address and a new state directory, has no way back to its cluster.
if grep -rq stateLost "$1/src/agent"; then
  install -D -t routed joined/route
  node "$program" run -node=lost -bind=10.0.0.1:7949 -rpc-addr=none -config-dir=routed -state-dir=/mnt/lost >lost.log 2>&1 &
  await grep stateLost lost/peers.json
  install -D -m 644 -t "$here/$2/lost" lost/peers.json
fi

# Records an adopted backend. The member app2 has a backup line, which stays outside the markers.
if has_adoption; then
  mkdir -p adopted/conf
  cat >adopted/haproxy.cfg <<'CFG'
backend app
    cookie SRV insert
    server first 127.0.0.5:8080 check inter 3s cookie first
    server spare 127.0.0.6:8080 check backup
CFG
  node "$program" run -node=app1 -bind=127.0.0.5 -tag=role=web -config-dir=/mnt/adopted/conf -state-dir=/mnt/adopted/state >app1.log 2>&1 &
  app1=$!
  reeve() { SERF_RPC_ADDR=unix:/mnt/adopted/state/rpc.sock node "$program" "$@"; }
  await reeve members
  node "$program" run -node=app2 -bind=127.0.0.6 -rpc-addr=127.0.0.6:7373 -tag=role=web -join=127.0.0.5 >app2.log 2>&1 &
  await grep app2 adopted/state/peers.json
  reeve recipe add haproxy -config-dir=/mnt/adopted/conf -target=/mnt/adopted/haproxy.cfg -set backend=app -set 'check=test -s {staged}' -set reload=true
  kill -HUP $app1
  await grep 'server app1' adopted/haproxy.cfg
  await grep app1 adopted/state/guards/renderer-haproxy.json
  kill -TERM $app1
  wait $app1 || true
  rm -rf "$here/$2/adopted" adopted/state/*.lock adopted/state/*.sock
  cp -r adopted "$here/$2"
fi

# A container that has joined a labelled cluster by a token in its environment.
if has_lost_events; then
  node "$program" run -node=blue1 -bind=10.0.0.1:7950 -rpc-addr=none -label=blue -encrypt="$first" -state-dir=/mnt/blue >blue1.log 2>&1 &
  reeve() { SERF_RPC_ADDR=unix:/mnt/blue/rpc.sock node "$program" "$@"; }
  await reeve token
  REEVE_JOIN_TOKEN=$(reeve token | grep -o 'reeve1-[^ ]*') node "$program" run -node=blue2 -bind=10.0.0.1:7951 -rpc-addr=none -state-dir=/mnt/container >blue2.log 2>&1 &
  await grep blue2 blue1.log
  install -D -m 644 -t "$here/$2/container" container/token-config.json container/keyring.json
fi

# An unconfirmed reload. The stand-in for systemctl reports success, but never signals HAProxy.
if [ -e "$1/src/features/render/reload/unloaded.ts" ]; then
  mkdir bin unconfirmed
  printf '%s\n' global 'maxconn 10' 'listen app' 'bind 127.0.0.8:8080' >master.cfg
  /usr/sbin/haproxy -W -db -q -f master.cfg &
  master=$!
  await grep . /proc/$master/task/$master/children
  cat >bin/systemctl <<SH
#!/bin/sh
[ "\$1" != reload ] || echo \$\$ >/mnt/reloaded
[ "\$2" != show ] || printf '%s\n' MainPID=$master "ExecReload={ pid=\$(cat /mnt/reloaded) }"
SH
  chmod +x bin/systemctl
  echo 0 >reloaded
  printf 'server a\nserver b\n' >unconfirmed/f
  printf '{%% for m in members %%}\nserver {{ m.name }}\n{%% endfor %%}\n' >f.liquid
  echo '{ "renderers": { "f": { "template": "/mnt/f.liquid", "target": "/mnt/unconfirmed/f", "reload": ["systemctl", "reload", "haproxy"] } } }' >f.json
  PATH=/mnt/bin:$PATH node "$program" run -node=a -bind=127.0.0.8 -rpc-addr=none -config-file=f.json >a.log 2>&1 &
  await grep 'has not loaded' a.log
  kill -TERM $!
  wait $! || true
  kill $master
  rm -rf "$here/$2/unconfirmed" unconfirmed/.*lock
  cp -r unconfirmed "$here/$2"
fi

# A blue/green switch that has selected green, while a blue member is idle.
if [ -e "$1/src/features/render/template/switch.ts" ]; then
  echo '{% assign active = members | only_active: "color", "green" %}{{ active | map: "name" | join }}' >switch.liquid
  echo '{ "renderers": { "f": { "template": "/mnt/switch.liquid", "target": "/mnt/switched" } } }' >switch.json
  node "$program" run -node=green1 -bind=127.0.0.9 -rpc-addr=none -tag=color=green -config-file=switch.json -state-dir=/mnt/switch >green1.log 2>&1 &
  await grep green1 switched
  node "$program" run -node=blue1 -bind=127.0.0.10 -rpc-addr=none -tag=color=blue -join=127.0.0.9 >idle.log 2>&1 &
  await grep 'it is idle' switch/guards/renderer-f.json
  install -D -m 644 -t "$here/$2/switch/guards" switch/guards/renderer-f.json
fi

# A host that has completed the current run of a job with `catch_up`.
if has_key catch_up; then
  echo '{ "checks": { "app": { "run": "true", "passes": 1 } },
    "jobs": { "deploy": { "run": "true", "drain": true, "drain_wait": "100ms", "catch_up": true, "signers": "none" } } }' >deploy.json
  node "$program" run -node=app1 -bind=127.0.0.13 -rpc-addr=none -config-file=deploy.json -state-dir=/mnt/caught-up >deployer.log 2>&1 &
  deployer=$!
  reeve() { SERF_RPC_ADDR=unix:/mnt/caught-up/rpc.sock node "$program" "$@"; }
  await reeve health
  reeve job run -stdin=false -batch=1 -min-healthy=0 deploy v42
  await grep v42 caught-up/settings.json
  kill -TERM $deployer
  wait $deployer || true
  install -D -m 644 -t "$here/$2/caught-up" caught-up/{catch-up,settings}.json
fi

# A host that knows the service of a member that has failed since.
if [ -e "$1/src/features/services/catalog/saved-documents.ts" ]; then
  echo '{ "services": { "api": { "port": 9002, "tags": ["blue"] } } }' >api.json
  node "$program" run -node=api1 -bind=127.0.0.14 -rpc-addr=127.0.0.14:7373 -config-file=api.json >api1.log 2>&1 &
  provider=$!
  await grep 'agent running' api1.log
  node "$program" run -node=lb -bind=127.0.0.15 -rpc-addr=none -join=127.0.0.14 -state-dir=/mnt/catalog >lb.log 2>&1 &
  await test -e catalog/service-documents.json
  await grep api1 catalog/peers.json
  kill -9 $provider
  kill -TERM $!
  wait $! || true
  install -D -m 644 -t "$here/$2/catalog" catalog/{service-documents,peers}.json
fi

# A balancer that has probed a server, and that server's host after a deploy.
if [ -e "$1/src/features/drain/serving/used-by.ts" ]; then
  mkdir balancer
  node -e 'http.createServer((_, reply) => reply.end()).listen(8080)' &
  node "$program" recipe add nginx -config-dir=/mnt/balancer -systemd=false -target=/mnt/upstream.conf -set port=8080 -set reload=true
  node "$program" run -node=lb -bind=127.0.0.16 -rpc-addr=none -config-dir=balancer -state-dir=/mnt/probing >probing.log 2>&1 &
  await grep 'agent running' probing.log
  echo '{ "checks": { "app": { "http": "http://127.0.0.1:8080/", "passes": 1 } },
    "jobs": { "deploy": { "run": "true", "drain": true, "drain_wait": "100ms", "signers": "none" } } }' >served.json
  for n in 1 2; do
    node "$program" run -node=app$n -bind=127.0.0.2$n -rpc-addr=none -tag=role=web -join=127.0.0.16 \
      -config-file=served.json -state-dir=/mnt/served$n >served$n.log 2>&1 &
    await grep 127.0.0.2$n upstream.conf
  done
  reeve() { SERF_RPC_ADDR=unix:/mnt/served1/rpc.sock node "$program" "$@"; }
  reeve job run -stdin=false -batch=1 -min-healthy=0 -node=app1 deploy
  await grep '"isOwed":false' served1/used-by.json
  install -D -m 644 -t "$here/$2/serving" probing/probes.json served1/used-by.json
fi

# A service that has crashed with a temporary tag, after a typo in its configuration.
if [ -e "$1/src/agent/reload/config-copy.ts" ]; then
  echo '{ "tags": { "role": "web" } }' >typo.json
  NOTIFY_SOCKET=/mnt/notify node "$program" run -node=app1 -bind=127.0.0.18 -rpc-addr=none -config-file=/mnt/typo.json -state-dir=/mnt/crashed >crashed.log 2>&1 &
  reeve() { SERF_RPC_ADDR=unix:/mnt/crashed/rpc.sock node "$program" "$@"; }
  await reeve tags -set ready=yes
  echo '{ "tags": { "role": "db" }' >typo.json
  reeve reload || true
  await test -e crashed/loaded-config.json
  kill -9 $!
  install -D -m 644 -t "$here/$2/crashed" typo.json crashed/{temporary-tags,loaded-config}.json
fi

# The state that a restart hands over, with a user event that is three seconds old.
if [ -e "$1/src/serf/events/age.ts" ]; then
  env -C "$1" node --import tsx --input-type=module - "$1/src/runtime" >"$here/$2/resume.json" <<'JS'
const { NodeHandle } = await import(`${process.argv[2]}/node-handle.ts`);
const { systemPlatform } = await import(`${process.argv[2]}/platform.ts`);
const cluster = await NodeHandle.start(systemPlatform(), { nodeName: 'web1', bind: { ip: '127.0.0.11', port: 7946 } });
// An event has no age before its sender's first contact.
const peer = await NodeHandle.start(systemPlatform(), { nodeName: 'web2', bind: { ip: '127.0.0.12', port: 7946 } });
await peer.join(['127.0.0.11']);
cluster.userEvent('deploy', Buffer.from('v42'));
await new Promise((resolve) => setTimeout(resolve, 3_100));
console.log(JSON.stringify(cluster.resumeState().node));
process.exit();
JS
fi
