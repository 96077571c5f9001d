// Builds a balancer's reply to a member that asks whether it is serving.

import { SERVER_STATES } from '../../../api/serving.ts';
import type { Millis } from '../../../base/machine.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Pool, PoolServer } from '../../../feature-api/pools.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import { isInMaintenance } from '../../../view-policy/balancer.ts';
import { type Judge, PoolView } from './judge.ts';
import type { Judgement } from './judgement.ts';
import { MAX_POOLS, type PoolAnswer, type ServingQuestion } from './messages.ts';
import { MAX_RESULT_AGE_MS } from './probes.ts';
import { shortageOf } from './spares.ts';

/** Questions within this time share a probe. */
const SHARED_MS: Millis = 300;
const MAX_OTHERS = 16;
const MAX_JOBS = 16;

export interface AnswerParts {
  readonly clock: Clock;
  readonly judge: Judge;
  readonly pools: () => Promise<readonly Pool[]>;
  readonly members: () => readonly MemberInfo[];
  /** Returns the test whether a member's tags announce the job. */
  readonly declares: (job: string) => (tags: MemberInfo['tags']) => boolean;
}

/** Resolves to undefined if this balancer does not list the member as alive. */
export async function poolAnswers(
  parts: AnswerParts,
  node: string,
  question: ServingQuestion,
): Promise<PoolAnswer[] | undefined> {
  const pools = await parts.pools();
  if (pools.length === 0) return [];
  const member = parts.members().find(({ name }) => name === node);
  if (member?.status !== 'alive') return undefined;
  parts.judge.learn(node, question);
  const answers = await Promise.all(pools.map((pool) => poolAnswer(parts, pool, member, question)));
  return answers.filter((answer) => answer !== undefined).slice(0, MAX_POOLS);
}

async function poolAnswer(
  parts: AnswerParts,
  pool: Pool,
  member: MemberInfo,
  { maxAgeMs, spare, isDraining, jobs = [] }: ServingQuestion,
): Promise<PoolAnswer | undefined> {
  const { clock, judge } = parts;
  const node = member.name;
  const lines = pool.servers.filter((server) => server.node === node);
  const servers = lines.length > 0 ? lines : pool.wouldList(node, judge.earlierUse(pool, node)?.fixedPorts);
  if (servers.length === 0) return undefined;
  // HAProxy's opinion of a server that it no longer checks is out of date.
  const view = lines.length > 0 && !isInMaintenance(member) ? await PoolView.of(pool) : new PoolView(pool);
  if (isDraining) judge.noteCheck(view);
  const active = servers.filter((server) => view.roleOf(server) === 'active');
  const judged = await Promise.all(
    (active.length > 0 ? active : servers).map(async (server) => ({
      server,
      ...(await judge.judge(view, server, { reuseMs: SHARED_MS, maxAgeMs })),
    })),
  );
  const rank = ({ state }: Judgement): number => SERVER_STATES.indexOf(state);
  const { server, ...worst } = judged.reduce((a, b) => (rank(b) < rank(a) ? b : a));
  const isNeeded = judged.some(
    (each) =>
      view.roleOf(each.server) !== 'inactive' && ['serving', 'starting', 'pending'].includes(each.state),
  );
  const judgeOther = (other: PoolServer): Promise<Judgement> =>
    judge.judge(view, other, { reuseMs: SHARED_MS, maxAgeMs: MAX_RESULT_AGE_MS }, node);
  const shortage = spare && isNeeded && (await shortageOf({ clock, view, node, judge: judgeOther }, spare));
  const isAccepted = ['up', 'unchecked'].includes(view.stateOf(server) ?? '');
  return {
    use: {
      id: pool.id,
      fixedPorts: servers.flatMap(({ port, hasFixedPort }) => (hasFixedPort ? port : [])),
      ...(isAccepted && { accepted: view.count('up') }),
    },
    label: pool.label,
    isActive: active.length > 0,
    ...worst,
    ...(server.service !== undefined && { service: server.service }),
    ...(shortage && { shortage }),
    ...(jobs.length > 0 && active.length > 0 && { others: othersIn(parts, view, jobs) }),
  };
}

function othersIn(
  { members, declares }: AnswerParts,
  view: PoolView,
  jobs: readonly string[],
): Record<string, string[]> {
  const tags = new Map(members().map((member) => [member.name, member.tags]));
  const used = view.pool.servers.filter(
    (server) => view.roleOf(server) === 'active' && view.stateOf(server) !== 'down',
  );
  const lacking = (job: string): string[] => {
    const hasJob = declares(job);
    const others = used.filter(({ node = '' }) => !hasJob(tags.get(node) ?? new Map()));
    return [...new Set(others.map(({ name }) => name))].slice(0, MAX_OTHERS);
  };
  return Object.fromEntries(jobs.slice(0, MAX_JOBS).map((job) => [job, lacking(job)]));
}
