// Without a gossip key, every local user and every host that reaches the gossip port can request a job. A host
// therefore runs a job only if the gossip key or a signature authenticates the request, or if the job waives both.

import type { JobSpec } from '../config.ts';

export interface GossipKeyConfig {
  readonly encryptKey: Uint8Array | undefined;
  readonly values: { readonly keyring_file: string; readonly gossip_verify_incoming: boolean };
}

export const UNSIGNED_JOB_FIX = `encrypt the cluster, or set the job's 'signers' to an allowed_signers file, or to "none" if every user and host on the network may run the job`;

export const UNSIGNED_JOB_REFUSAL = `the job has no 'signers', and the host accepts gossip without a key; ${UNSIGNED_JOB_FIX}`;

export function hasGossipKey({ encryptKey, values }: GossipKeyConfig): boolean {
  return encryptKey !== undefined || values.keyring_file !== '';
}

/**
 * True if the agent refuses every request for the job.
 * @param started the configuration with which the process started, because a reload does not apply a gossip key
 */
export function lacksSigners({ signers, isPublic }: JobSpec, started: GossipKeyConfig): boolean {
  const isGossipAuthenticated = hasGossipKey(started) && started.values.gossip_verify_incoming;
  return !isGossipAuthenticated && signers === undefined && !isPublic;
}

export function refusedJobs(jobs: readonly JobSpec[], started: GossipKeyConfig): string[] {
  return jobs.filter((job) => lacksSigners(job, started)).map(({ name }) => name);
}

export function refusedJobsText(names: readonly string[]): string {
  return `this node accepts gossip without a key, so it refuses the jobs that have no 'signers' (${names.join(', ')})`;
}
