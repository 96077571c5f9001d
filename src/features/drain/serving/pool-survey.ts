import type { HealthProblem } from '../../../api/health.ts';
import { outOfService } from '../../../api/service.ts';
import { listed } from '../../../base/format.ts';
import { nameWord } from '../../../base/text.ts';
import type { PoolServer } from '../../../feature-api/pools.ts';
import { throttled } from '../../../system/platform/throttle.ts';
import type { AnswerParts } from './answers.ts';
import { PoolView } from './judge.ts';
import type { Judgement } from './judgement.ts';
import { type Freshness, MAX_RESULT_AGE_MS } from './probes.ts';

/** Monitoring may ask all the time, so a server is probed at most this often. */
const FRESHNESS: Freshness = { reuseMs: 5_000, maxAgeMs: MAX_RESULT_AGE_MS };
const MIN_PAUSE_MS = 200;
const MAX_OPEN_PROBES = 32;

interface Surveyed {
  readonly view: PoolView;
  /** By `keyOf`. A judgement stays until a later survey has a result, because `health` does not wait for slow servers. */
  readonly judgements: Map<string, Judgement>;
}

/** Judges all servers of this balancer, for `reeve health` and `reeve status`. */
export class PoolSurvey {
  readonly refresh: () => Promise<void>;
  readonly #parts: Omit<AnswerParts, 'declares'>;
  #pools: readonly Surveyed[] = [];

  constructor(parts: Omit<AnswerParts, 'declares'>) {
    this.#parts = parts;
    this.refresh = throttled(parts.clock, MIN_PAUSE_MS, () => this.#survey());
  }

  problems(): HealthProblem[] {
    return this.#pools.flatMap(({ view: { pool }, judgements }) => {
      const judgementOf = (server: PoolServer): Judgement | undefined => judgements.get(keyOf(server));
      const failing = pool.servers.filter((server) => judgementOf(server)?.state === 'failing');
      if (failing[0] === undefined) return [];
      const names = [...new Set(failing.map(({ name }) => name))];
      const text = `${pool.label} cannot use ${listed(names)} (${judgementOf(failing[0])?.reason})`;
      const next = `check its port; see 'reeve why ${nameWord(failing[0].name)}'`;
      return { what: 'balancer', severity: 'warning', text, next, servers: names };
    });
  }

  async #survey(): Promise<void> {
    const { pools, members, judge } = this.#parts;
    const managed = (await pools()).filter(({ servers }) => servers.some(({ isSelected }) => isSelected));
    const views = await Promise.all(managed.map(PoolView.of));
    // A member that is out of service has a problem of its own, or is expected to be unusable.
    const inService = new Set(
      (views.length === 0 ? [] : members()).flatMap((member) => (outOfService(member) ? [] : member.name)),
    );
    const earlier = new Map(this.#pools.map(({ view, judgements }) => [view.pool.id, judgements]));
    const due: { view: PoolView; server: PoolServer; judgements: Surveyed['judgements'] }[] = [];
    this.#pools = views.map((view) => {
      const judgements = new Map<string, Judgement>();
      for (const server of view.pool.servers) {
        const { name, isSelected } = server;
        if (
          !isSelected ||
          view.roleOf(server) !== 'active' ||
          !inService.has(name) ||
          judge.isReturning(name)
        )
          continue;
        judgements.set(keyOf(server), earlier.get(view.pool.id)?.get(keyOf(server)) ?? { state: 'pending' });
        due.push({ view, server, judgements });
      }
      return { view, judgements };
    });
    const queue = due.values();
    const work = async (): Promise<void> => {
      for (const { view, server, judgements } of queue) {
        const judgement = await judge.judge(view, server, FRESHNESS);
        if (judgement.state !== 'pending') judgements.set(keyOf(server), judgement);
      }
    };
    await Promise.all(Array.from({ length: MAX_OPEN_PROBES }, work));
  }
}

const keyOf = ({ name, ip, port }: PoolServer): string => `${name} ${ip} ${port}`;
