/** `npm run bench -- NAME`: runs one benchmark. docs/performance.md and docs/evaluation/measurements.md have the results. */
import { dispatch } from './lib/dispatch.ts';

const BENCHMARKS = {
  startup: {
    summary: 'Start-up time of the agent and of common commands',
    file: 'test/bench/startup.ts',
    needsBuild: true,
  },
  memory: {
    summary: 'Memory of an agent with 1,000 and 5,000 members',
    file: 'test/bench/memory.ts',
    needsBuild: true,
  },
  soak: {
    summary: "Growth of the single executable's memory during ten busy minutes among 100 members",
    file: 'test/bench/soak/main.ts',
    needsBuild: true,
  },
  'change-cost': {
    summary: 'Cost of a membership change on a host with the hosts recipe, compared with Serf',
    file: 'test/bench/changes/cost.ts',
    needsBuild: true,
  },
  wide: {
    summary: 'CPU time of commands, routes and library calls with 40, 400 and 4,000 members',
    file: 'test/bench/wide/main.ts',
    needsBuild: true,
  },
  'same-files': {
    summary: 'Checks that another build writes the same hosts and HAProxy files through 200 changes',
    file: 'test/bench/changes/same-files.ts',
    needsBuild: true,
  },
  http: {
    summary: 'Cost of the HTTP server to an idle agent',
    file: 'test/bench/evaluation/http.ts',
    needsBuild: true,
  },
  datagram: {
    summary: 'CPU time per received datagram: plain, compressed and encrypted',
    file: 'test/bench/datagram.ts',
  },
  'mass-join': {
    summary: 'False failures and CPU time while 150 real agents start, compared with Serf',
    file: 'test/bench/mass-join.ts',
    needsBuild: true,
  },
  status: {
    summary: 'Time of `reeve status` with N real agents (default 24), also with a silent member',
    file: 'test/bench/status.ts',
    needsBuild: true,
  },
  fast: {
    summary: 'Propagation latency of events and changes, compared with Serf',
    file: 'test/bench/propagation/fast.ts',
    needsBuild: true,
  },
  queries: {
    summary: 'Share of complete queries at 0, 10 and 30 % packet loss, compared with Serf',
    file: 'test/bench/propagation/query-loss.ts',
    needsBuild: true,
  },
  'query-load': {
    summary: 'CPU time and latency of a stream of queries, compared with Serf',
    file: 'test/bench/propagation/query-load.ts',
    needsBuild: true,
  },
  'query-series': {
    summary: 'Time of 20 queries in a row, compared with Serf',
    file: 'test/bench/propagation/query-series.ts',
    needsBuild: true,
  },
  'event-stream': {
    summary: 'Latency and datagrams of a stream of 20 events per second, compared with Serf',
    file: 'test/bench/propagation/event-stream.ts',
    needsBuild: true,
  },
  mixed: {
    summary: 'Event latency in a cluster where half of the agents are Serf',
    file: 'test/bench/propagation/mixed.ts',
    needsBuild: true,
  },
  killed: {
    summary: 'Time to detect a killed agent, compared with Serf',
    file: 'test/bench/propagation/killed.ts',
    needsBuild: true,
  },
  repair: {
    summary: 'Delivery of an event that one agent missed during 1 s of UDP loss, compared with Serf',
    file: 'test/bench/propagation/repair.ts',
    needsBuild: true,
  },
  order: {
    summary:
      'Order of user events, and waits for gaps, with loss, joins, restarts and Serf agents (simulated)',
    file: 'test/bench/propagation/order.ts',
  },
  'power-loss': {
    summary: 'Time to detect that half of the hosts lost power, compared with Serf',
    file: 'test/bench/propagation/power-loss.ts',
    needsBuild: true,
  },
  links: {
    summary: 'Partitions and faulty links between real agents',
    file: 'test/bench/propagation/links.ts',
    needsBuild: true,
  },
  churn: {
    summary: 'One hour of churn in a cluster of reeve and Serf agents',
    file: 'test/interop/churn/run.ts',
    needsBuild: true,
  },
  handlers: {
    summary: 'Event handler latency and throughput, compared with Serf',
    file: 'test/bench/handlers.ts',
    needsBuild: true,
  },
  convergence: {
    summary:
      "Whether a handler script's list is right after reloads, reboots and crashes, compared with Serf",
    file: 'test/bench/convergence.ts',
    needsBuild: true,
  },
  haproxy: {
    summary: 'Requests lost behind HAProxy while its backends change',
    file: 'test/bench/haproxy.ts',
    needsBuild: true,
  },
  'haproxy-socket': {
    summary: 'Time from killing an agent until HAProxy stops using the host, through its socket',
    file: 'test/bench/haproxy-socket.ts',
    needsBuild: true,
  },
  guards: {
    summary: 'Removal times, traffic and disk writes of guarded renderers in a large cluster',
    file: 'test/bench/guards/main.ts',
    needsBuild: true,
  },
  replace: {
    summary: "Time and reloads until HAProxy's file lists new servers, compared with Serf",
    file: 'test/bench/replace.ts',
    needsBuild: true,
  },
  rolling: {
    summary: 'Requests lost behind HAProxy during a rolling deploy to ten hosts',
    file: 'test/bench/rolling.ts',
    needsBuild: true,
  },
  serving: {
    summary: "A deploy's duration compared with 3.0.0, and the balancer's probes for up to 400 hosts",
    file: 'test/bench/serving.ts',
    needsBuild: true,
  },
  dns: {
    summary: 'DNS throughput and the time until answers change, compared with dnsmasq and Consul',
    file: 'test/bench/dns/main.ts',
    needsBuild: true,
  },
  consul: {
    summary: 'Throughput of the Consul API and latency of its blocking queries, compared with Consul',
    file: 'test/bench/consul/main.ts',
    needsBuild: true,
  },
  jobs: {
    summary: 'Time to run a trivial job on 24 hosts, compared with consul exec and Ansible',
    file: 'test/bench/jobs/main.ts',
    needsBuild: true,
  },
  'event-wait': {
    summary: 'Time of `event -wait` with a trivial handler on 24 hosts, compared with consul exec',
    file: 'test/bench/jobs/main.ts',
    args: ['--event'],
    needsBuild: true,
  },
  'event-writes': {
    summary: 'Disk writes for a backlog of user events, compared with another build',
    file: 'test/bench/events/writes.ts',
    needsBuild: true,
  },
  'event-cost': {
    summary: 'CPU time and heap of user events for persistent and hung handlers, compared with another build',
    file: 'test/bench/events/cost.ts',
    needsBuild: true,
  },
  failover: {
    summary: 'Outage of a virtual IP after power loss, handovers and restarts, compared with keepalived',
    file: 'test/bench/failover/main.ts',
    needsBuild: true,
  },
  'failover-lab': {
    summary: 'The default virtual IP under systemd with real HAProxy, compared with 3.0.0 and keepalived',
    file: 'test/bench/failover/lab.ts',
    needsBuild: true,
  },
  'redis-faults': {
    summary: 'Outages and lost writes of Redis during 50 faults, compared with Sentinel',
    file: 'test/bench/redis-faults.ts',
    needsBuild: true,
  },
  chaos: {
    summary: 'Guarantees of jobs, a leased duty, settings and services under 30 minutes of random faults',
    file: 'test/bench/chaos/main.ts',
    needsBuild: true,
  },
  'slow-disk': {
    summary: 'A lease of 2 s while the owner and a voter need 3 s for each fsync',
    file: 'test/bench/chaos/slow-disk.ts',
    needsBuild: true,
  },
  render: {
    summary: 'Integrity of a file over 1,000 rewrites while the agent is killed repeatedly',
    file: 'scripts/test.mjs',
    args: ['test/e2e/recipes/render-hosts.test.ts'],
    env: { REEVE_RENDER_REWRITES: '1000' },
  },
  container: {
    summary: 'Zombie processes in a container after 10,000 handler runs',
    file: 'scripts/test.mjs',
    args: ['test/e2e/install/container-entry.test.ts'],
    env: { REEVE_CONTAINER_RUNS: '10000' },
  },
  silent: {
    summary: 'Time to detect a host that lost power (simulated)',
    file: 'test/sim/scenarios/silent.ts',
  },
  'short-partitions': {
    summary: 'Failure reports during partitions of a few seconds (simulated)',
    file: 'test/sim/scenarios/short-partitions.ts',
  },
  healing: {
    summary: 'False failures when a partition heals (simulated)',
    file: 'test/sim/scenarios/healing.ts',
  },
  stability: {
    summary: 'Membership stability under the faults of the Rapid paper (simulated)',
    file: 'test/sim/scenarios/stability.ts',
  },
  scale: {
    summary: 'Traffic, convergence and cost in large clusters (simulated)',
    file: 'test/bench/scale/scale.ts',
  },
  'event-scale': {
    summary: 'Time and traffic of `event -wait` with up to 400 members (simulated)',
    file: 'test/bench/events/scale.ts',
  },
  coordinates: { summary: 'Accuracy of network coordinates (simulated)', file: 'test/bench/coordinates.ts' },
  evaluation: {
    summary: 'The SWIM and Lifeguard experiments; writes docs/evaluation/ (simulated)',
    file: 'test/bench/evaluation.ts',
  },
};

await dispatch('bench', BENCHMARKS, process.argv.slice(2));
