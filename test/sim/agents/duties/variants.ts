import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { pick, type Stage } from '../stage.ts';
import type { TrialOptions } from '../trial.ts';
import type { Workload } from '../workload.ts';
import { AS_IN_3_0, configureDuty, DEFAULT_ADDRESS } from './work.ts';
import { DutyWorkload } from './workload.ts';

/** A restart of a member other than the owner is short enough for the shortest lease, even if it is the only voter. */
const MAX_VOTER_DELAY_MS: Millis = 200;
const MAX_OWNER_DELAY_MS: Millis = 4_000;
/** A planned change is complete this long after its last step. */
const PLANNED_GAP_MS: Millis = 2_000;
/** This partition is longer than most leases, but too short for a takeover without a lease. */
const UPGRADE_PARTITION_MS: Millis = 6_000;

/** Simulations of a duty alone, with fewer faults and stronger guarantees than the combined simulation. */
export const DUTY_VARIANTS = {
  duty: { workloads: [(stage) => new DutyWorkload(stage, 'voters')] },
  planned: { workloads: [plannedChanges], faults: [], isNetworkIdeal: true },
  disks: {
    workloads: [
      (stage) => withoutHandover(stage, Object.assign(new DutyWorkload(stage, 'voters'), { commands: {} })),
    ],
    faults: ['slow disk', 'full disk', 'read-only disk', 'reload'],
    isNetworkIdeal: true,
  },
  upgrade: { workloads: [upgrade], faults: ['crash', 'power loss'], isNetworkIdeal: true },
  address: { workloads: [addressInMixedCluster] },
  'address-upgrade': { workloads: [addressUpgrade], faults: [], isNetworkIdeal: true },
} satisfies Record<string, TrialOptions>;

/** Adds the invariant that the first owner keeps the duty and its epoch. */
function withoutHandover(stage: Stage, workload: DutyWorkload): Workload {
  const check = (): void => {
    if (workload.monitor.tenures > 1) stage.fail('no-handover', 'the first ownership has ended');
  };
  return Object.assign(workload, { check });
}

/** Makes the host's next agent behave as either this release or 3.0.0. */
function installRelease({ random }: Stage, host: Host, { terms }: DutyWorkload): void {
  configureDuty(host, terms, pick(random, [DEFAULT_ADDRESS, DEFAULT_ADDRESS, AS_IN_3_0]));
}

/** A virtual IP with the default lease under all faults, while its candidates are upgraded and rolled back. */
function addressInMixedCluster(stage: Stage): Workload {
  const workload = new DutyWorkload(stage, 'address');
  workload.commands = {
    ...workload.commands,
    'duty: other release': () => {
      const host = pick(stage.random, workload.candidates);
      installRelease(stage, host, workload);
      host.restart();
    },
  };
  return workload;
}

/** Upgrades and rollbacks in any order, which must neither move the address nor cause a warning. */
function addressUpgrade(stage: Stage): Workload {
  const { world, random } = stage;
  const workload = new DutyWorkload(stage, 'address');
  let freeAt: Millis = 0;
  workload.commands = {
    'duty: other release': () => {
      if (world.now < freeAt) return;
      const host = pick(random, workload.candidates);
      const delayMs = random.float() * MAX_OWNER_DELAY_MS;
      freeAt = world.now + delayMs + PLANNED_GAP_MS;
      installRelease(stage, host, workload);
      host.restart(delayMs);
    },
  };
  return withoutHandover(stage, workload);
}

/** Restarts and reloads, one at a time. */
function plannedChanges(stage: Stage): Workload {
  const { world, random } = stage;
  const workload = new DutyWorkload(stage, 'voters');
  let freeAt: Millis = 0;
  const begins = (tookMs: Millis): boolean => {
    if (world.now < freeAt) return false;
    freeAt = world.now + tookMs + PLANNED_GAP_MS;
    return true;
  };
  workload.commands = {
    'duty: planned restart': (host) => {
      const isOwner = host === workload.favorite();
      const delayMs = random.float() * (isOwner ? MAX_OWNER_DELAY_MS : MAX_VOTER_DELAY_MS);
      if (begins(delayMs)) host.restart(delayMs);
    },
    'duty: changed terms': (host) => begins(300) && workload.changeTerms(host, 300),
  };
  return withoutHandover(stage, workload);
}

/** The candidates begin without a lease, and get it one by one. There are only faults that such a duty survives. */
function upgrade(stage: Stage): Workload {
  const { random, hosts } = stage;
  const workload = new DutyWorkload(stage, 'voters');
  const { candidates, terms, monitor } = workload;
  for (const host of candidates) configureDuty(host, { leaseMs: 0, voters: [] });
  // A duty without a lease resumes its saved epoch after a crash, even if another member has owned the duty since.
  monitor.hasIncreasingEpochs = false;
  let hasBegun = false;
  const begin = (): void => {
    if (hasBegun) return;
    hasBegun = true;
    for (const host of candidates)
      stage.endAfter(random.float() * 20_000, () => {
        configureDuty(host, terms);
        pick(random, [() => host.crash(random.below(1_000)), () => host.restart(), () => host.reload()])();
        // An agent that was starting or restarting may have read the old file.
        stage.endAfter(5_000, () => host.reload());
      });
    const isolated = addressesOf([pick(random, hosts)]);
    stage.endAfter(random.float() * 14_000, () => cutFor(stage, UPGRADE_PARTITION_MS, separate(isolated)));
  };
  const move = workload.commands['duty: move'];
  workload.commands = {
    'duty: move': (host, forMs) => {
      begin();
      if (random.below(8) === 0) move?.(host, forMs);
    },
  };
  return workload;
}
