import type { Millis } from '../../../../src/base/machine.ts';
import type { Host } from '../../agents/host.ts';
import { type DutyCluster, FOREVER_MS } from './cluster.ts';

interface Situation {
  /** The text of the table's row. */
  readonly what: string;
  /** Returns the time after which the situation is over. */
  readonly begin: (cluster: DutyCluster, owner: Host) => Millis;
}

const SECOND = 1_000;
const PARTITION_MS = 60 * SECOND;

/** What happens to the owner in each row of the table in docs/evaluation/measurements.md. */
export const SITUATIONS = {
  leave: {
    what: 'the agent leaves or stops gracefully',
    begin: (_, owner) => once(() => owner.stop(FOREVER_MS)),
  },
  move: {
    what: '`reeve duty move`',
    begin: (cluster, owner) => once(() => void cluster.take(othersOf(owner)[0] as Host)),
  },
  crash: {
    what: 'the agent is killed, and its work stops with it',
    begin(cluster, owner) {
      owner.crash(FOREVER_MS);
      cluster.work.end(owner);
      return 0;
    },
  },
  'power-loss': {
    what: 'the host loses power',
    begin: (_, owner) => once(() => owner.losePower(FOREVER_MS)),
  },
  restart: {
    what: 'the agent is killed and restarts after 1 to 5 seconds; its work continues',
    begin: (_, owner) => lasting(owner, 1, 5, (ms) => owner.crash(ms)),
  },
  'late-restart': {
    what: 'the agent is killed and restarts after 20 to 60 seconds; its work continues',
    begin: (_, owner) => lasting(owner, 20, 60, (ms) => owner.crash(ms)),
  },
  stall: {
    what: 'the host is paused for 1 to 60 seconds',
    begin: (_, owner) => lasting(owner, 1, 60, (ms) => owner.stall(ms)),
  },
  'cut-off': { what: 'the host is isolated for a minute', begin: (cluster, owner) => cut(cluster, owner, 1) },
  partition: {
    what: 'a one-minute partition, with the owner on the smaller side',
    begin: (cluster, owner) => cut(cluster, owner, Math.floor((cluster.stage.hosts.length - 1) / 2)),
  },
  'partition-beside': {
    what: 'a one-minute partition, with the owner on the larger side',
    begin: (cluster, owner) => cut(cluster, owner, Math.floor(cluster.stage.hosts.length / 2) + 1),
  },
} as const satisfies Readonly<Record<string, Situation>>;

export type SituationName = keyof typeof SITUATIONS;

function othersOf(owner: Host): Host[] {
  return owner.stage.hosts.filter((host) => host !== owner);
}

function once(action: () => void): Millis {
  action();
  return 0;
}

function lasting(
  { stage }: Host,
  minSeconds: number,
  maxSeconds: number,
  action: (ms: Millis) => void,
): Millis {
  const ms = (minSeconds + stage.random.float() * (maxSeconds - minSeconds)) * SECOND;
  action(ms);
  return ms;
}

/** Separates `size` hosts, including the owner, from the others. */
function cut(cluster: DutyCluster, owner: Host, size: number): Millis {
  cluster.isolate(owner, ...othersOf(owner).slice(0, size - 1));
  cluster.stage.world.after(PARTITION_MS, () => cluster.heal());
  return PARTITION_MS;
}
