import { MAX_MAINT_WAIT_MS } from '../../api/maintenance.ts';
import { MAINT_TAG } from '../../api/service.ts';
import { CodedError } from '../../base/errors.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { DrainService } from '../../feature-api/drain.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { Pool } from '../../feature-api/pools.ts';
import type { HostNetwork } from '../../system/host-network.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import { askEach } from '../../system/platform/ask.ts';
import { within } from '../../system/platform/clock.ts';
import type { Requests } from '../../system/platform/topics.ts';
import { type Balancer, mayList } from '../../view-policy/balancer.ts';
import { viewFilter } from '../../view-policy/view.ts';
import { confirmReply, type LocalBalancers, surveyReply } from './answers.ts';
import { Drainer, type DrainerParts } from './drainer.ts';
import { EndedHolds, keptNotes, keptReply } from './holds.ts';
import { knownBalancers } from './known-balancers.ts';
import { awaitDuties, awaitMaintenance } from './maint-wait.ts';
import { DRAIN_MESSAGES } from './messages.ts';
import { type ServingSources, servingParts } from './serving/feature.ts';
import { drainForShutdown, returnAfterBoot, type ShutdownParts } from './shutdown.ts';

/** How long a reply waits for the state of the balancers' units. */
const MAX_UNIT_CHECK_MS = 500;
/** How long a reply waits for a balancer's file. */
const MAX_FILE_READ_MS = 2_000;
/** A member waits for nothing else before it replies, so a short timeout is sufficient. */
const REQUEST_TIMEOUT_MS = 5_000;
/** How long a stopping balancer waits for the members that it notifies. The requests continue during its leave. */
const MAX_NOTICE_MS = 500;
/** The number of a target's addresses that a balancer searches for. */
const MAX_ADDRESSES = 64;

interface DrainConfig {
  readonly values: { readonly drain_on_shutdown: boolean };
  readonly dns: { readonly ttlSeconds: number } | undefined;
  readonly consul: object | undefined;
}

interface CheckedBalancer extends Balancer {
  /** Reads the servers from the balancer's file. */
  pools?(): Promise<readonly Pool[]>;
  /** Returns the port to which the balancer sends the member's requests, unless the member itself chooses that port. */
  fixedPort?(member: MemberInfo): number | undefined;
  /** Resolves with the reason why only an operator can drain the member, if any. It is called before `unapplied`. */
  refusal?(member: MemberInfo): Promise<string | undefined>;
  /** Describes a problem that does not block the drain, such as a stopped program or a backup line for the member. */
  warning?(member: MemberInfo): Promise<string | undefined>;
  /** Describes the unmanaged parts of the balancer's file that may list the member. */
  uncovered?(
    member: MemberInfo,
    otherAddresses: readonly string[],
  ): Promise<{ readonly warnings: readonly string[]; readonly refusal?: string | undefined }>;
}

export interface DrainSources extends Pick<DrainerParts, 'duties' | 'balancerUnits'> {
  readonly checks: DrainerParts['checks'] & ServingSources['checks'];
  readonly maintenance: DrainerParts['maintenance'] & ShutdownParts['maintenance'];
  /** Returns the renderers and state handlers on this member whose results depend on maintenance mode. */
  readonly balancers: () => readonly CheckedBalancer[];
  readonly network: HostNetwork;
  readonly declares: ServingSources['declares'];
}

/** Answers the drain requests of other members, and drains this host for a job, an operator or a shutdown. */
export function drainFeature(host: FeatureHost<DrainConfig>, sources: DrainSources) {
  const { config } = host;
  const requests = serveRequests(host, sources);
  const stopped = new AbortController();
  const ownBalancer = (): string[] =>
    sources.balancers().some(({ isRenderer }) => isRenderer) ? [host.nodeName] : [];
  const serving = servingParts(host, {
    ...sources,
    pools: async () => (await Promise.all(sources.balancers().map((each) => each.pools?.() ?? []))).flat(),
    balancers: (): string[] => [...known.listing(), ...ownBalancer()],
    signal: stopped.signal,
  });
  const parts = { ...hostParts(host, sources, requests), serving: serving.own, signal: stopped.signal };
  const known = knownBalancers(host, parts, requests, sources.balancers, {
    portChecks: () => sources.checks.portChecks(),
    onChecks: (member, checks) => serving.judge.learn(member, { checks }),
  });
  let announced: Promise<void> | undefined;
  const feature = {
    operations: {
      'maint-wait': async ({ timeoutMs, duties }) => {
        const options = {
          timeoutMs: Math.min(timeoutMs || MAX_MAINT_WAIT_MS, MAX_MAINT_WAIT_MS),
          signal: stopped.signal,
        };
        const [notes] = await Promise.all([
          awaitMaintenance(parts, known.names(), options),
          duties && awaitDuties(parts, duties, options.timeoutMs),
        ]);
        return { notes };
      },
      'maint-duties': () => ({ duties: [...sources.duties.held()] }),
      'maint-kept': async (request) => ({ notes: await keptNotes(parts, known.names(), request) }),
      'maint-shutdown': async () => {
        const result = config().values.drain_on_shutdown
          ? await drainForShutdown(parts)
          : { isComplete: true, text: "This host is not drained, because 'drain_on_shutdown' is false." };
        host.log.write(result.isComplete ? 'INFO' : 'WARN', 'agent', oneLine(`Shutdown: ${result.text}`));
        return result;
      },
    },
    problems: () => serving.survey.problems(),
    refreshProblems: serving.survey.refresh,
    onEvent: known.onEvent,
    reload: known.review,
    release() {
      announced ??= announceStop(parts, (member) => isListed(host, sources.balancers(), member));
      return announced;
    },
    stop() {
      stopped.abort(new CodedError('ERR_DRAIN', 'the agent stopped during the drain'));
      known.close();
    },
  } satisfies Feature<DrainConfig>;
  const service: DrainService = new Drainer(parts);
  const start = (): void => {
    void returnAfterBoot(parts);
    known.review();
  };
  return {
    ...feature,
    service,
    start,
    serving: serving.own,
  };
}

function hostParts(
  { cluster, clock, tags, nodeName }: FeatureHost<DrainConfig>,
  sources: DrainSources,
  requests: Requests<typeof DRAIN_MESSAGES>,
): Omit<DrainerParts & ShutdownParts, 'serving' | 'signal'> {
  return {
    ...sources,
    listeningPorts: () => sources.network.listeningPorts(),
    clock,
    self: nodeName,
    send: (member, topic, message, signal, timeoutMs = REQUEST_TIMEOUT_MS) =>
      requests.ask(member, topic, message, { timeoutMs, signal }),
    addresses: () => sources.network.addresses().slice(0, MAX_ADDRESSES),
    members: () => cluster.members(),
    expectedBack: () => cluster.expectedBack(),
    maintenanceTag: () => tags.current.get(MAINT_TAG) ?? '',
  };
}

function serveRequests(host: FeatureHost<DrainConfig>, { balancers, network }: DrainSources) {
  const { cluster, topics, config } = host;
  const local = (): LocalBalancers => {
    const { dns, consul } = config();
    // The Consul API counts as a DNS server whose answers are not cached.
    const dnsTtlMs = dns === undefined ? consul && 0 : dns.ttlSeconds * 1_000;
    return { balancers: balancers(), dnsTtlMs };
  };
  const lists = (node: string): boolean => {
    const member = cluster.members().find(({ name }) => name === node);
    if (member === undefined) return false;
    const { balancers, dnsTtlMs } = local();
    const isInDns =
      dnsTtlMs !== undefined && mayList(viewFilter({ provides: '*' }), member, host.nodeName, host.services);
    return isInDns || isListed(host, balancers, member);
  };
  const requests = topics.requests(DRAIN_MESSAGES, 'ERR_JOB_MESSAGE');
  requests.serve('drain-survey', (from) => ({ ...surveyReply(local()), listsSender: lists(from) }));
  requests.serve('drain-kept', (_from, { node, service }) => keptReply(balancers(), node, service));
  const holds = new EndedHolds(host.clock);
  requests.serve('drain-confirm', async (from, { maint, addresses }) => {
    holds.asked(from, maint);
    const target = cluster.members().find(({ name }) => name === from);
    const refusal = target && maint !== '' ? await firstRefusal(balancers(), target) : undefined;
    if (refusal !== undefined) return { obstacle: refusal, isFinal: true, dnsTtlMs: local().dnsTtlMs ?? 0 };
    const reply = confirmReply(local(), target, maint);
    if (reply.obstacle !== undefined || target === undefined) return reply;
    // An address that both hosts have, such as that of Docker's bridge, leads to this host.
    const own = network.addresses();
    const others = addresses.slice(0, MAX_ADDRESSES).filter((address) => !own.includes(address));
    // This refusal comes last, so that a shutdown still waits until the managed sections have removed the host.
    const [first, uncovered] = await Promise.all([
      firstWarning(host, balancers(), target),
      findUncovered(host, balancers(), target, others),
    ]);
    if (maint !== '' && uncovered.refusal !== undefined)
      return { ...reply, obstacle: uncovered.refusal, isFinal: true };
    const ended = maint === '' ? holds.returned(from, balancers()) : [];
    const warning = [...new Set([first, ...ended, ...uncovered.warnings])].filter(Boolean).join('; ');
    const ports = balancers().flatMap((balancer) => balancer.fixedPort?.(target) ?? []);
    return { ...reply, ...(warning !== '' && { warning }), ...(ports.length > 0 && { ports }) };
  });
  return requests;
}

async function firstRefusal(
  balancers: readonly CheckedBalancer[],
  target: MemberInfo,
): Promise<string | undefined> {
  const refusals = balancers.map(async (balancer) => {
    const reason = await balancer.refusal?.(target);
    return reason && `${balancer.label} ${reason}`;
  });
  return (await Promise.all(refusals)).find(Boolean);
}

async function findUncovered(
  { clock }: FeatureHost<DrainConfig>,
  balancers: readonly CheckedBalancer[],
  target: MemberInfo,
  otherAddresses: readonly string[],
): Promise<{ readonly warnings: readonly string[]; readonly refusal: string | undefined }> {
  const results = await Promise.all(
    balancers.map(async ({ label, uncovered }) => {
      const found = uncovered && (await within(clock, MAX_FILE_READ_MS, uncovered(target, otherAddresses)));
      return { warnings: found?.warnings ?? [], refusal: found?.refusal && `${label} ${found.refusal}` };
    }),
  );
  return {
    warnings: results.flatMap(({ warnings }) => warnings),
    refusal: results.find(({ refusal }) => refusal !== undefined)?.refusal,
  };
}

function isListed(
  { nodeName, services }: FeatureHost<DrainConfig>,
  balancers: readonly Balancer[],
  member: MemberInfo,
): boolean {
  return balancers.some(
    (balancer) => balancer.lists?.(member.name) ?? mayList(balancer.filter, member, nodeName, services),
  );
}

/** Notifies the listed members that this agent stops, because its proxy may keep sending them requests. */
async function announceStop(
  { clock, self, send, members, maintenanceTag, signal }: ShutdownParts,
  lists: (member: MemberInfo) => boolean,
): Promise<void> {
  const names = members()
    .filter((member) => member.status === 'alive' && member.name !== self && lists(member))
    .map(({ name }) => name);
  if (names.length === 0 || maintenanceTag() !== '') return;
  const asked = askEach(send, names, {
    topic: 'drain-stopping',
    message: {},
    signal,
    onAnswer: () => undefined,
  });
  await within(clock, MAX_NOTICE_MS, asked);
}

/** A stopped program sends no requests and reads the current file when it starts, so it does not block the drain. */
async function firstWarning(
  host: FeatureHost<DrainConfig>,
  balancers: readonly CheckedBalancer[],
  target: MemberInfo,
): Promise<string | undefined> {
  const checked = balancers
    .filter(({ filter }) => mayList(filter, target, host.nodeName, host.services))
    .map((balancer) => balancer.warning?.(target));
  return (await within(host.clock, MAX_UNIT_CHECK_MS, Promise.all(checked)))?.find(Boolean);
}
