// The metrics that `/metrics` computes for each scrape. These metrics follow Prometheus conventions.

import { readdirSync } from 'node:fs';
import type { CheckRecord } from '../../../api/checks.ts';
import type { DutyList, DutyRecord } from '../../../api/duties.ts';
import type { HealthRecord } from '../../../api/health.ts';
import {
  type PublicHandlerStatus,
  type PublicRendererStatus,
  redactHandlers,
  redactRenderers,
} from '../../../api/public-status.ts';
import { outOfService, VERDICTS } from '../../../api/service.ts';
import type { InstanceStatus, ServiceList } from '../../../api/services.ts';
import { MAX_SETTINGS, MAX_SETTINGS_BYTES, type SettingList } from '../../../api/settings.ts';
import { VERSION } from '../../../base/release.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import { VIEW_STATUSES } from '../../../events/event.ts';
import type { HttpBackend, NodeMetrics } from '../backend.ts';
import { counter, gauge, type MetricFamily, type Value } from './family.ts';
import { jobMetrics } from './jobs.ts';

/**
 * The maximum number of members that get their own metric label. A partition can cause thousands of members to be
 * marked as failed at once.
 */
const MAX_NAMED_MEMBERS = 100;

const MS_PER_SECOND = 1_000;

/**
 * The maximum number of services that get their own metric label. A limit is needed because any member can define
 * services with new names.
 */
export const MAX_NAMED_SERVICES = 100;

const UNHEALTHY_STATUSES: readonly InstanceStatus[] = ['failing', 'maintenance', 'failed'];
const DNS_RESPONSES = 'dns-responses:';

/** All metrics except histograms. The set of names is fixed, but a metric may have no samples. */
export async function metricsOf(backend: HttpBackend): Promise<readonly MetricFamily[]> {
  const node = backend.nodeMetrics();
  const { operations } = backend;
  return [
    ...memberMetrics(node, await operations.health({}), await operations.checks({})),
    ...protocolMetrics(node),
    ...workMetrics(
      redactHandlers(await operations.handlers({})),
      redactRenderers(await operations.renderers({})),
    ),
    ...dutyMetrics(await operations.duties({})),
    ...serviceMetrics(await operations.services({ brief: true })),
    ...jobMetrics(await operations.jobs({}), node),
    ...settingMetrics(await operations.settings({})),
    ...dnsMetrics(node.counters),
    ...processMetrics(),
  ];
}

function memberMetrics(
  { members }: NodeMetrics,
  health: HealthRecord,
  checks: readonly CheckRecord[],
): readonly MetricFamily[] {
  const alive = members.filter(({ status }) => status === 'alive');
  const failed = members.filter((member) => member.status === 'failed' && member.expectedBack !== false);
  return [
    gauge(
      'reeve_members',
      'Members known to this node, by status.',
      ['status'],
      VIEW_STATUSES.map((status) => [members.filter((member) => member.status === status).length, status]),
    ),
    gauge(
      'reeve_failed_member',
      `1 for each member that has failed and is expected back. At most ${MAX_NAMED_MEMBERS} members are reported.`,
      ['member'],
      failed.slice(0, MAX_NAMED_MEMBERS).map(({ name }) => [1, name]),
    ),
    gauge(
      'reeve_out_of_service',
      'Live members that are in maintenance mode or have failing checks.',
      ['why'],
      (['maintenance', 'failing'] as const).map((why) => [
        alive.filter((member) => outOfService(member) === why).length,
        why,
      ]),
    ),
    gauge(
      'reeve_check_status',
      'Status of each check on this node: 0 passing, 1 warning, 2 failing.',
      ['check'],
      checks.flatMap(({ name, verdict }) => (verdict === null ? [] : [[VERDICTS.indexOf(verdict), name]])),
    ),
    gauge(
      'reeve_agents',
      'Live members by the program they run.',
      ['agent'],
      counted(alive.map(({ agent = 'other' }) => [agent])),
    ),
    gauge(
      'reeve_ephemeral',
      '1 if this node is an ephemeral host.',
      [],
      [[Number(members.some((member) => member.name === health.node && isEphemeral(member)))]],
    ),
    gauge(
      'reeve_ready',
      '1 if this node is ready: it is an alive member and has its network address.',
      [],
      [[health.ready ? 1 : 0]],
    ),
    gauge(
      'reeve_health_score',
      'Lifeguard local health score of this node; 0 is healthy.',
      [],
      [[health.score]],
    ),
    gauge(
      'reeve_problems',
      'Problems that reeve health reports, by severity and kind.',
      ['severity', 'what'],
      counted(health.problems.map(({ severity, what }) => [severity, what])),
    ),
  ];
}

/** Counts the occurrences of each label set. */
function counted(all: readonly (readonly string[])[]): readonly Value[] {
  const counts = new Map<string, Value>();
  for (const labels of all) {
    const key = labels.join('\0');
    counts.set(key, [(counts.get(key)?.[0] ?? 0) + 1, ...labels]);
  }
  return [...counts.values()];
}

function protocolMetrics({ counters, stats, loads }: NodeMetrics): readonly MetricFamily[] {
  const of = (name: string): number => counters.get(name) ?? 0;
  const dropped = [...counters].filter(([name]) => name.startsWith('drop:'));
  const queue = (what: string): string => what.replaceAll(' ', '_');
  return [
    counter(
      'reeve_member_events_total',
      'Membership events seen by this node.',
      ['event'],
      ['join', 'left', 'failed', 'update', 'flap'].map((event) => [of(`serf.member.${event}`), event]),
    ),
    counter('reeve_user_events_total', 'User events received.', [], [[of('serf.events')]]),
    counter(
      'reeve_event_repairs_total',
      'Requests to a peer for missed user events, by result.',
      ['result'],
      ['recovered', 'unchanged', 'failed'].map((result) => [of(`event-repair:${result}`), result]),
    ),
    counter('reeve_queries_total', 'Queries received.', [], [[of('serf.queries')]]),
    counter(
      'reeve_probes_total',
      'Failure detection probes, by result.',
      ['result'],
      ['succeeded', 'failed'].map((result) => [of(`probe:${result}`), result]),
    ),
    counter(
      'reeve_refutations_total',
      'Times this node refuted a report that it had failed.',
      [],
      [[of('refuted')]],
    ),
    counter(
      'reeve_datagrams_total',
      'Gossip datagrams sent and received.',
      ['direction'],
      ['received', 'sent'].map((direction) => [of(`datagrams-${direction}`), direction]),
    ),
    counter(
      'reeve_datagram_bytes_total',
      'Bytes of gossip datagrams sent and received.',
      ['direction'],
      ['received', 'sent'].map((direction) => [of(`datagram-bytes-${direction}`), direction]),
    ),
    counter(
      'reeve_dropped_total',
      'Items dropped, by reason.',
      ['reason'],
      dropped.map(([name, count]) => [count, name.slice('drop:'.length)]),
    ),
    gauge(
      'reeve_queue_length',
      'Current size of each queue and table.',
      ['queue'],
      loads.map(({ what, size }) => [size, queue(what)]),
    ),
    gauge(
      'reeve_queue_limit',
      'Capacity of each queue and table.',
      ['queue'],
      loads.map(({ what, limit }) => [limit, queue(what)]),
    ),
    gauge(
      'reeve_lamport_time',
      "This node's logical clocks.",
      ['clock'],
      ['member', 'event', 'query'].map((clock) => [Number(stats.get(`${clock}_time`) ?? 0), clock]),
    ),
  ];
}

function workMetrics(
  handlers: readonly PublicHandlerStatus[],
  renderers: readonly PublicRendererStatus[],
): readonly MetricFamily[] {
  const all = [
    ...handlers.map((handler) => ({ what: 'handler', ...handler })),
    ...renderers.map((renderer) => ({ what: 'renderer', ...renderer })),
  ];
  const ended = all.flatMap(({ what, name, last }) => (last === null ? [] : [{ what, name, ...last }]));
  const labels = ['kind', 'name'];
  return [
    counter(
      'reeve_runs_total',
      'Number of handler runs and renderer runs. A renderer run counts only if it changed a file or failed.',
      labels,
      all.map(({ what, name, runs }) => [runs, what, name]),
    ),
    counter(
      'reeve_run_failures_total',
      'Failed handler runs and renders.',
      labels,
      all.map(({ what, name, failures }) => [failures, what, name]),
    ),
    gauge(
      'reeve_last_run_ok',
      '1 if the last run succeeded.',
      labels,
      ended.map(({ what, name, ok }) => [ok ? 1 : 0, what, name]),
    ),
    gauge(
      'reeve_last_run_duration_seconds',
      'Duration of the last run.',
      labels,
      ended.map(({ what, name, duration_ms: ms }) => [(ms ?? 0) / MS_PER_SECOND, what, name]),
    ),
    gauge(
      'reeve_held',
      'Guards that are currently blocking a handler or renderer.',
      labels,
      all.map(({ what, name, holds }) => [holds.length, what, name]),
    ),
    gauge(
      'reeve_handler_queue_length',
      'Events queued for a handler.',
      ['name'],
      handlers.map(({ name, queued }) => [queued, name]),
    ),
    counter(
      'reeve_handler_dropped_total',
      'Events that a handler missed because its queue was full.',
      ['name'],
      handlers.map(({ name, dropped }) => [dropped, name]),
    ),
  ];
}

function processMetrics(): readonly MetricFamily[] {
  const { user, system } = process.cpuUsage();
  const startedAt = Date.now() / MS_PER_SECOND - process.uptime();
  return [
    gauge('reeve_build_info', 'Always 1.', ['version', 'node'], [[1, VERSION, process.versions.node]]),
    gauge('reeve_time_seconds', "This host's clock.", [], [[Date.now() / MS_PER_SECOND]]),
    counter(
      'process_cpu_seconds_total',
      'User and system CPU time in seconds.',
      [],
      [[(user + system) / 1e6]],
    ),
    gauge(
      'process_resident_memory_bytes',
      'Resident memory in bytes.',
      [],
      optional(() => process.memoryUsage.rss()),
    ),
    gauge(
      'process_start_time_seconds',
      'Start time of the agent in seconds since the Unix epoch.',
      [],
      [[startedAt]],
    ),
    gauge('process_open_fds', 'Open file descriptors.', [], optional(openFiles)),
  ];
}

/** Reads a value. Returns no sample if the read fails, for example because no file descriptor is free. */
function optional(read: () => number): readonly Value[] {
  try {
    return [[read()]];
  } catch {
    return [];
  }
}

function openFiles(): number {
  return readdirSync('/proc/self/fd').length;
}

function dutyMetrics({ duties }: DutyList): readonly MetricFamily[] {
  const perDuty = (name: string, help: string, of: (duty: DutyRecord) => number | boolean | undefined) =>
    gauge(
      name,
      help,
      ['duty'],
      duties.flatMap((duty): Value[] => (of(duty) === undefined ? [] : [[Number(of(duty)), duty.name]])),
    );
  return [
    perDuty('reeve_duty_owners', 'Members that own the duty.', ({ acting }) => acting.length),
    perDuty(
      'reeve_duty_owned',
      '1 if this node owns the duty.',
      ({ here }) => here && here.phase === 'owning',
    ),
    perDuty(
      'reeve_duty_vacant',
      '1 if the duty has had no owner for longer than its normal failover time.',
      ({ state }) => state === 'vacant',
    ),
    perDuty('reeve_duty_failing', "1 if the duty's script is failing on any member.", ({ problems }) =>
      problems.some(({ what }) => what === 'duty-script'),
    ),
    perDuty(
      'reeve_duty_lease_in_effect',
      "1 if the duty's lease is in effect.",
      ({ lease }) => lease?.in_effect,
    ),
  ];
}

/** Keys and values are not used as labels, because any member can create settings. */
function settingMetrics({ settings, bytes }: SettingList): readonly MetricFamily[] {
  return [
    gauge(
      'reeve_settings',
      `Cluster settings that this node has. The limit is ${MAX_SETTINGS}.`,
      [],
      [[settings.length]],
    ),
    gauge(
      'reeve_settings_bytes',
      `Total size of the keys and values of the cluster settings. The limit is ${MAX_SETTINGS_BYTES}.`,
      [],
      [[bytes]],
    ),
  ];
}

export function serviceMetrics({ services }: ServiceList): readonly MetricFamily[] {
  // Report the least healthy services, so that the limit does not hide an outage from the alerts.
  const named = services
    .map(({ instances, ...counts }) => ({ ...counts, statuses: instances.map(({ status }) => status) }))
    .sort((a, b) => a.healthy / a.total - b.healthy / b.total)
    .slice(0, MAX_NAMED_SERVICES);
  return [
    gauge('reeve_services', 'Services that have at least one instance.', [], [[services.length]]),
    gauge(
      'reeve_service_instances',
      `Instances of each service, by state. At most ${MAX_NAMED_SERVICES} services are reported, the least healthy first.`,
      ['service', 'state'],
      named.flatMap(({ name, healthy, statuses }): Value[] => [
        [healthy, name, 'healthy'],
        ...UNHEALTHY_STATUSES.map(
          (state): Value => [statuses.filter((status) => status === state).length, name, state],
        ),
      ]),
    ),
  ];
}

export function dnsMetrics(counters: ReadonlyMap<string, number>): readonly MetricFamily[] {
  return [
    counter(
      'reeve_dns_responses_total',
      'Responses of the DNS server, by response code.',
      ['rcode'],
      [...counters].flatMap(([name, count]): Value[] =>
        name.startsWith(DNS_RESPONSES) ? [[count, name.slice(DNS_RESPONSES.length)]] : [],
      ),
    ),
    counter(
      'reeve_dns_truncated_total',
      'Responses of the DNS server that had the TC bit.',
      [],
      [[counters.get('dns-truncated') ?? 0]],
    ),
  ];
}
