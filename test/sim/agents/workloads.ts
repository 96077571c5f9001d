import { DutyWorkload } from './duties/workload.ts';
import type { CreateWorkload } from './workload.ts';

/** The workloads that run together on each node of the combined simulation. */
export const WORKLOADS: Readonly<Record<string, CreateWorkload>> = {
  duties: (stage) => new DutyWorkload(stage),
};
