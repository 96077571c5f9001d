import type { CreateWorkload } from './workload.ts';

/** The workloads that run together on each node of the combined simulation. */
export const WORKLOADS: Readonly<Record<string, CreateWorkload>> = {};
