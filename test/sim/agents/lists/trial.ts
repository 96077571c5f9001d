import { Fleet } from '../balancer/fleet.ts';
import { pick } from '../stage.ts';
import type { TrialOptions } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { ListWorkload } from './workload.ts';

/** Adds and removes web servers, even while the host that maintains the lists is down or restarting. */
const servers: CreateWorkload = (stage) => {
  const { random, workloads, hosts } = stage;
  const { host } = workloads[0] as ListWorkload;
  const operator = hosts.find((other) => other !== host) ?? host;
  const fleet = new Fleet(stage);
  fleet.add();
  fleet.add();
  return {
    commands: {
      ...fleet.commands,
      'change the servers while the agent is down': (_host, forMs) => {
        if (!host.isAwake) return;
        host[pick(random, ['losePower', 'crash', 'stop', 'restart'] as const)](forMs);
        pick(random, Object.values(fleet.commands))(operator, forMs);
      },
    },
  };
};

/** Runs only the workload of the classic handlers. */
export const LIST_TRIAL: TrialOptions = {
  hosts: 2,
  workloads: [(stage) => new ListWorkload(stage), servers],
  faultPeriodMs: 40_000,
  maxGapsMs: [20, 500, 2_000, 8_000],
};
