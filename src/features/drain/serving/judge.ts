// Collects the evidence about a server, on the balancer's host. Nothing is probed unless a member or a client asks.

import type { PortCheck } from '../../../api/serving.ts';
import { hostPort } from '../../../base/address.ts';
import { bytesOfText } from '../../../base/bytes.ts';
import type { Millis } from '../../../base/machine.ts';
import { keepNewest } from '../../../base/newest.ts';
import type {
  HaproxyState,
  HaproxyStates,
  Pool,
  PoolServer,
  ProbeResult,
} from '../../../feature-api/pools.ts';
import type { Stores } from '../../../system/platform/stores.ts';
import { sha256Hex } from '../../../wire/digest.ts';
import { hasConnected, type Judgement, judgementOf, requestFor } from './judgement.ts';
import { type EarlierUse, MAX_POOLS, MAX_PORT_CHECKS, type ServingQuestion } from './messages.ts';
import { type Freshness, MAX_RESULT_AGE_MS, type ProbeParts, Probes } from './probes.ts';
import { Proofs } from './proofs.ts';

const MAX_MEMBERS = 16_384;
/** The number of other servers on which a failed probe is tried, to see whether it can pass at all. */
const MAX_CONTROLS = 3;
const CONTROL_FRESHNESS: Freshness = { reuseMs: 10_000, maxAgeMs: MAX_RESULT_AGE_MS };
/** A returning member does not ask while it waits for the balancers to list it, which takes at most 30 s. */
const MAX_RETURN_MS: Millis = 35_000;
/** The statuses with which an application hides its health page from other hosts. */
const HIDING_STATUSES = new Set([403, 404]);
/** A working application may ask for credentials, or limit the rate of requests. */
const WORKING_STATUSES = new Set([401, 429]);

type Request = NonNullable<PortCheck['http']>;

interface Member {
  readonly checks: readonly PortCheck[];
  readonly earlier: readonly EarlierUse[];
  readonly returningUntil: Millis;
}

/** A pool with HAProxy's states at one moment. */
export class PoolView {
  readonly pool: Pool;
  readonly #states: HaproxyStates;
  /** The number of listed servers in each of HAProxy's states. */
  readonly #counts = new Map<HaproxyState | undefined, number>();

  constructor(pool: Pool, states: HaproxyStates = new Map()) {
    this.pool = pool;
    this.#states = states;
    for (const server of states.size === 0 ? [] : pool.servers)
      this.#counts.set(this.stateOf(server), this.count(this.stateOf(server)) + 1);
  }

  static async of(pool: Pool): Promise<PoolView> {
    return new PoolView(pool, await pool.haproxy?.states());
  }

  stateOf({ ip, port }: PoolServer): HaproxyState | undefined {
    return ip === undefined ? undefined : this.#states.get(hostPort({ ip, port }));
  }

  roleOf(server: PoolServer): PoolServer['role'] {
    return this.stateOf(server) === 'off' ? 'inactive' : server.role;
  }

  count(...states: readonly (HaproxyState | undefined)[]): number {
    return states.reduce((sum, state) => sum + (this.#counts.get(state) ?? 0), 0);
  }
}

export class Judge {
  readonly #clock: ProbeParts['clock'];
  readonly #probes: Probes;
  readonly #proofs: Proofs;
  readonly #members = new Map<string, Member>();

  constructor(parts: ProbeParts, stores: Pick<Stores, 'open'>) {
    this.#clock = parts.clock;
    this.#probes = new Probes(parts);
    this.#proofs = new Proofs(stores);
  }

  /** Remembers what a member has sent about itself. */
  learn(node: string, sent: Pick<ServingQuestion, 'checks'> & Partial<ServingQuestion>): void {
    const { checks, earlier = this.#members.get(node)?.earlier ?? [], isReturning } = sent;
    const member = {
      checks: checks.slice(0, MAX_PORT_CHECKS),
      earlier: earlier.slice(0, MAX_POOLS),
      returningUntil: isReturning ? this.#clock.now() + MAX_RETURN_MS : -Infinity,
    };
    keepNewest(this.#members, node, member, MAX_MEMBERS);
  }

  isReturning(node: string): boolean {
    return this.#clock.now() < (this.#members.get(node)?.returningUntil ?? -Infinity);
  }

  earlierUse({ id }: Pool, node: string | undefined): EarlierUse | undefined {
    return this.#members.get(node ?? '')?.earlier.find((use) => use.id === id);
  }

  /** A check that all servers pass at once selects none of them. Call this only while no failover is under way. */
  noteCheck(view: PoolView): void {
    if (view.count('up') > 1 && view.count('down', 'rising', 'unchecked') === 0)
      this.#proofs.add(view.pool.id, checkProof(view.pool));
  }

  /** @param asker its checks stand in for those of a server that has not sent any */
  async judge(view: PoolView, server: PoolServer, freshness: Freshness, asker = ''): Promise<Judgement> {
    const { pool } = view;
    if (server.ip === undefined) return { state: 'unknown', reason: 'its host name is not looked up' };
    const { checks = [] } = this.#members.get(server.node ?? '') ?? this.#members.get(asker) ?? {};
    const request = requestFor(pool, server, checks);
    const answer = await this.#probe(pool, server, request, freshness);
    const probe = await this.#weighDenial(pool, server, answer, freshness);
    const mustListen = pool.protocol !== 'unknown' || checks.some(({ port }) => port === server.port);
    const needsProof = probe && probe.outcome !== 'answered' && !(probe.outcome === 'refused' && mustListen);
    return judgementOf({
      probe,
      mustListen,
      isProven:
        needsProof === true && (await this.#prove(pool, server, hasConnected(probe) ? request : undefined)),
      haproxy: view.stateOf(server),
      hasApplicationCheck: Boolean(pool.haproxy?.check),
      isRejectionFault: this.#isRejectionFault(view, server),
    });
  }

  /** Turns a denial into an error if the member's own check sends the same request, and the pool has accepted it before. */
  async #weighDenial(
    pool: Pool,
    server: PoolServer,
    answer: ProbeResult | undefined,
    freshness: Freshness,
  ): Promise<ProbeResult | undefined> {
    if (!isDenied(answer)) return answer;
    const { checks = [] } = this.#members.get(server.node ?? '') ?? {};
    const request = checks.find(({ port, http }) => port === server.port && http !== undefined)?.http;
    if (request === undefined || !this.#proofs.has(pool.id, acceptanceProof(request))) return answer;
    if (request.path === '/' || !HIDING_STATUSES.has(answer.denial)) return { ...answer, outcome: 'error' };
    // The front page shows whether the application hides only its health page.
    const frontPage = { ...request, path: '/' };
    const second = await this.#probe(pool, server, frontPage, freshness);
    if (second === undefined) return undefined;
    const isFault =
      isDenied(second) && (await this.#prove(pool, server, frontPage, acceptanceProof(frontPage)));
    return isFault ? { ...second, outcome: 'error' } : answer;
  }

  /** True if the backend has no server left, has lost one since the member's drain, or has once accepted all. */
  #isRejectionFault(view: PoolView, { node }: PoolServer): boolean {
    const { accepted = 1 } = this.earlierUse(view.pool, node) ?? {};
    return (
      view.count('up', 'unchecked', 'rising') < Math.max(1, accepted) ||
      this.#proofs.has(view.pool.id, checkProof(view.pool))
    );
  }

  /** Resolves to true if the probe has ever passed in the pool, or passes on another server now. */
  async #prove(
    pool: Pool,
    server: PoolServer,
    request: PortCheck['http'],
    proof = probeProof(request),
  ): Promise<boolean> {
    if (this.#proofs.has(pool.id, proof)) return true;
    const controls = pool.servers
      .values()
      .filter((other) => other.isSelected && other.node !== server.node)
      .take(MAX_CONTROLS);
    await Promise.all(controls.map((other) => this.#probe(pool, other, request, CONTROL_FRESHNESS)));
    return this.#proofs.has(pool.id, proof);
  }

  async #probe(
    { id }: Pool,
    { ip, port }: PoolServer,
    request: PortCheck['http'],
    freshness: Freshness,
  ): Promise<ProbeResult | undefined> {
    const result = ip === undefined ? undefined : await this.#probes.result({ ip, port }, request, freshness);
    if (result !== undefined && hasConnected(result)) this.#proofs.add(id, probeProof(undefined));
    if (result?.outcome !== 'answered') return result;
    this.#proofs.add(id, probeProof(request));
    if (request !== undefined && result.denial === undefined) this.#proofs.add(id, acceptanceProof(request));
    return result;
  }
}

const isDenied = (result: ProbeResult | undefined): result is ProbeResult & { denial: number } =>
  result?.denial !== undefined && !WORKING_STATUSES.has(result.denial);

const probeProof = (request: PortCheck['http']): string =>
  request === undefined ? 'connect' : `${request.isTls ? 'https' : 'http'} ${request.path}`;

const acceptanceProof = (request: Request): string => `accepted ${probeProof(request)}`;

const checkProof = ({ haproxy }: Pool): string => `check ${sha256Hex(bytesOfText(haproxy?.check ?? ''))}`;
