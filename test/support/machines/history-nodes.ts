import type { Explanation } from '../../../src/api/history.ts';
import { hostPort, ipText } from '../../../src/base/address.ts';
import type { WhyFacts } from '../../../src/features/why/facts.ts';
import { explain } from '../../../src/features/why/why.ts';
import { HistoryRecorder } from '../../../src/runtime/history/recorder.ts';
import { World } from '../../../src/sim/world/world.ts';
import { addSerf, type SerfNode, type SerfOverrides } from './serf-node.ts';

/** The local time at which virtual time begins. It appears in human-readable output. */
const EPOCH = new Date(2026, 11, 22, 14, 0, 0);

/** A node that keeps a history, as an agent does. */
export interface HistoryNode extends SerfNode {
  readonly recorder: HistoryRecorder;
  readonly now: () => Date;
  /** Returns the output of `reeve why` on this node. */
  why(
    node: string,
    problems?: readonly string[],
    port?: WhyFacts['port'],
    rivalPort?: WhyFacts['port'],
    isNameClaimed?: boolean,
  ): Explanation;
}

export function addHistoryNode(
  world: World,
  name: string,
  host: number,
  settings: SerfOverrides = {},
): HistoryNode {
  const node = addSerf(world, name, host, settings);
  const now = (): Date => new Date(EPOCH.getTime() + world.now);
  const values = { state_dir: '', history_size: 10_000, history_age: 1e10 };
  const recorder = new HistoryRecorder({
    nodeName: name,
    values,
    now,
    warn: (text) => {
      throw new Error(text);
    },
  });
  node.listener.onFinding = recorder.finding;
  return {
    ...node,
    recorder,
    now,
    why: (wanted, problems = [], port, rivalPort, isNameClaimed) =>
      explain({
        node: wanted,
        self: name,
        now: now(),
        members: node.serf.members().map(({ name: member, status, addr, port, tags }) => ({
          name: member,
          status,
          tags,
          address: hostPort({ ip: ipText(addr) ?? '', port }),
        })),
        history: recorder.journal,
        problems,
        port,
        rivalPort,
        isNameClaimed,
      }),
  };
}

/** Starts a converged cluster of nodes that keep a history, with addresses from 127.0.0.1 upwards. */
export function historyCluster(
  names: readonly string[],
  tags: (name: string) => Record<string, string> = () => ({}),
) {
  const world = new World(11);
  const nodes = new Map(
    names.map((name, i) => [name, addHistoryNode(world, name, i + 1, { tags: tags(name) })]),
  );
  const at = (name: string): HistoryNode => {
    const node = nodes.get(name);
    if (node === undefined) throw new Error(`no ${name}`);
    return node;
  };
  const [first = ''] = names;
  for (const name of names.slice(1)) at(name).join(at(first));
  world.run(60_000);
  return { world, at };
}
