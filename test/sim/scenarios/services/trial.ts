import type { Millis } from '../../../../src/base/machine.ts';
import { shuffle } from '../../../../src/base/random.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf } from '../../agents/faults.ts';
import type { Host } from '../../agents/host.ts';
import { ServicesWorkload } from '../../agents/services/workload.ts';
import { Stage, type StageOptions } from '../../agents/stage.ts';
import { isFormed, pass, passUntil, startAgents, type Trial } from '../../agents/trial.ts';

/** Runs the services workload in a larger cluster than the combined simulation does, with restarts of whole racks. */

/** The number of members that change on each side of a partition. */
const CHANGES = 3;
const MAX_CONVERGENCE_MS: Millis = 600_000;

export interface RackOptions extends StageOptions {
  /** Called with the time from the end of each fault until all catalogs were correct. */
  readonly report?: (phase: string, convergedMs: Millis) => void;
}

export async function tryRacks(seed: number, options: RackOptions = {}): Promise<Trial> {
  const stage = new Stage(seed, { hosts: 12, ...options });
  const { world, random } = stage;
  const workload = new ServicesWorkload(stage);
  const some = (count: number): Host[] => {
    const hosts = [...stage.hosts];
    shuffle(hosts, random);
    return hosts.slice(0, count);
  };
  const change = async (hosts: readonly Host[]): Promise<void> => {
    for (const host of hosts) {
      workload.deregister(host);
      workload.register(host);
      workload.failCheck(host, random.below(5_000));
    }
    await pass(stage, 500);
  };
  const restart = (hosts: readonly Host[]): void => {
    for (const host of hosts) {
      const isDiskLost = random.below(2) === 0;
      if (isDiskLost) workload.onFault('lost state directory', host);
      host.losePower(0);
      if (isDiskLost) host.machine.disk.replace(new Map());
      workload.reconfigure(host);
    }
  };
  const settle = async (phase: string): Promise<void> => {
    const beganAt = world.now;
    world.heal();
    await passUntil(stage, () => isFormed(stage) && workload.unsettled() === undefined, MAX_CONVERGENCE_MS);
    const found = workload.unsettled();
    if (found !== undefined) stage.fail(found.check, found.text);
    if (stage.violation === undefined) options.report?.(phase, world.now - beganAt);
  };

  await startAgents(stage, [() => workload]);
  await change(stage.hosts);
  await settle('changes');

  const minority = some(2 * CHANGES);
  world.partition(separate(addressesOf(minority)));
  await change([...minority.slice(0, CHANGES), ...some(CHANGES)]);
  await pass(stage, 10_000 + random.below(20_000));
  restart(minority.slice(-CHANGES));
  await pass(stage, 2_000);
  await settle('partition with changes and restarts');

  // The restarted members see only each other, while the other members still gossip about the previous processes.
  const rack = some(CHANGES);
  await change(rack);
  await change(rack);
  await pass(stage, 2_000);
  world.partition(separate(addressesOf(rack)));
  restart(rack);
  await pass(stage, 3_000);
  await settle('restart of an isolated rack');
  return { violation: stage.violation, counts: stage.counts, hash: world.hash };
}
