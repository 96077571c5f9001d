import { absenceWorkload } from './absence/workload.ts';
import { BalancerWorkload } from './balancer/workload.ts';
import { handoverWorkload, lastInstanceWorkload } from './drains.ts';
import { DutyWorkload } from './duties/workload.ts';
import { EventWorkload } from './events/workload.ts';
import { jobWorkload } from './jobs/workload.ts';
import { ListWorkload } from './lists/workload.ts';
import { maintenanceWorkload } from './maintenance.ts';
import { ServicesWorkload } from './services/workload.ts';
import { SettingsWorkload } from './settings/workload.ts';
import type { CreateWorkload } from './workload.ts';

/** The workloads that run together on each node of the combined simulation. */
export const WORKLOADS: Readonly<Record<string, CreateWorkload>> = {
  // The web servers enlarge the cluster, and the other workloads also need seeds with a small cluster.
  balancer: (stage) => (stage.seed % 6 === 0 ? new BalancerWorkload(stage) : {}),
  duties: (stage) => new DutyWorkload(stage),
  settings: (stage) => new SettingsWorkload(stage),
  services: (stage) => new ServicesWorkload(stage),
  maintenance: maintenanceWorkload,
  jobs: jobWorkload,
  'last-instance': lastInstanceWorkload,
  handover: handoverWorkload,
  events: (stage) => new EventWorkload(stage),
  handlers: (stage) => new ListWorkload(stage, ['script', 'pair', 'updated']),
  absence: (stage) => absenceWorkload(stage),
};
