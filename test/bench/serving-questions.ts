import type { MemberInfo } from '../../src/events/event.ts';
import { poolAnswers } from '../../src/features/drain/serving/answers.ts';
import { Judge } from '../../src/features/drain/serving/judge.ts';
import type { ServingQuestion } from '../../src/features/drain/serving/messages.ts';
import { PoolSurvey } from '../../src/features/drain/serving/pool-survey.ts';
import { Candidates } from '../../src/features/render/pools/candidates.ts';
import { poolsIn } from '../../src/features/render/pools/parse.ts';
import { SYSTEM_CLOCK } from '../../src/runtime/platform.ts';
import { viewFilter } from '../../src/view-policy/view.ts';

/** The questions of one host's turn: before its drain, at the drain, after the script, after its return, and in the verdict. */
const TURN: readonly Partial<ServingQuestion>[] = [
  { spare: { minimum: 1, except: [] } },
  { isDraining: true },
  {},
  {},
  {},
];
/** No two questions share a probe after this pause. */
const PAUSE_MS = 60_000;

/** Counts the probes of one balancer without agents, which takes seconds even for a large pool. */
export async function probesOfBalancer(
  size: number,
): Promise<{ readonly deploy: number; readonly health: number }> {
  const all = Array.from(
    { length: size },
    (_, at) =>
      ({
        name: `web${at}`,
        addr: Uint8Array.of(10, 0, at >> 8, at & 255),
        status: 'alive',
        tags: new Map(),
      }) as MemberInfo,
  );
  const spec = {
    name: 'lb',
    target: '',
    block: undefined,
    vars: new Map(),
    policy: { filter: viewFilter({}) },
  };
  const pools = poolsIn({
    spec,
    text: `upstream app { ${all.map(({ addr }) => `server ${addr.join('.')}:80;`).join('\n')} }`,
    candidates: new Candidates(spec, 'lb', { members: all }),
    readStates: async () => new Map(),
  });
  let now = 0;
  let probes = 0;
  const clock = { ...SYSTEM_CLOCK, now: () => now };
  const probeServer = async () => {
    probes += 1;
    return { outcome: 'answered', text: '' } as const;
  };
  const stores = { open: () => ({ initial: undefined, save: async () => undefined }) };
  const judge = new Judge({ clock, probeServer, signal: AbortSignal.any([]) }, stores as never);
  const parts = { clock, judge, pools: async () => pools, members: () => all, declares: () => () => true };
  for (const { name } of all) {
    for (const question of TURN) {
      await poolAnswers(parts, name, { checks: [], earlier: [], maxAgeMs: 0, ...question });
      now += PAUSE_MS;
    }
  }
  const deploy = probes;
  await new PoolSurvey(parts).refresh();
  return { deploy, health: probes - deploy };
}
