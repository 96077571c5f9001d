import type { Millis } from '../../../../src/base/machine.ts';
import { repeat } from '../../../../src/system/platform/clock.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import type { Stage } from '../stage.ts';
import type { Workload } from '../workload.ts';
import { expectAgreement, moveHostAway } from './second-cluster.ts';

const POLL_MS: Millis = 1_000;
/** An agent with a healthy disk has saved a new member after this time. */
const SAVE_MS: Millis = 500;

/**
 * Checks throughout the faults that each agent expects the absent permanent hosts back, also after its own restart.
 * After the recovery, all agents must expect the same members.
 * Every fourth seed ends with `moveHostAway`, so this workload must be the last.
 */
export function absenceWorkload(stage: Stage): Workload {
  /** A fault can hide the kind of a leave, and a leave of unknown kind counts as gone. */
  const mayHaveLeft = new Set<Host>();
  const withLostState = new Set<Host>();
  let formedAt: Millis | undefined;
  for (const host of stage.hosts)
    host.machine.disk.onLoss.push((what) => what === 'any' && withLostState.add(host));

  const audit = ({ host, features }: Agent): void => {
    if (formedAt === undefined) return;
    const { cluster } = features.host;
    const expected = new Set(cluster.expectedBack().map(({ name }) => name));
    for (const other of stage.hosts) {
      const status = cluster.directory.member(other.name)?.status ?? 'unlisted';
      const isRemembered = !withLostState.has(host) && !mayHaveLeft.has(other) && !other.agent?.isExiting;
      const isDue = status === 'failed' || (status === 'unlisted' && isRemembered);
      if (isDue) stage.count(`${status} member that must be expected back`);
      if ((isDue || status === 'alive') && isDue !== expected.has(other.name))
        stage.fail(
          'expected-back',
          `${host.name} ${isDue ? 'does not expect' : 'expects'} ${other.name} back, which is ${status}`,
        );
    }
  };
  return {
    isReady() {
      formedAt ??= stage.world.now;
      return stage.world.now >= formedAt + SAVE_MS;
    },
    onFault(fault, host) {
      // After a step of a year, every saved absence seems to have expired.
      if (fault === 'wall clock step') withLostState.add(host);
    },
    onStart(agent) {
      audit(agent);
      repeat(agent.process.clock, POLL_MS, () => audit(agent), agent.features.host.cluster.signal);
    },
    onEnd({ host, isExiting }, how) {
      if (isExiting && how !== 'restart') mayHaveLeft.add(host);
    },
    async finish() {
      await expectAgreement(stage, stage.hosts);
      if (stage.seed % 4 === 1) await moveHostAway(stage);
    },
  };
}
