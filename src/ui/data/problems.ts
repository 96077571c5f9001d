import type { ClusterHealth } from '../../api/health.ts';
import { read } from './api.ts';
import { areProblemsStale, clusterHealth } from './state.ts';

let isLoading = false;

/** Loads the problems of all members. A hidden page does not ask, because the agent contacts every member. Never rejects. */
export async function loadProblems(): Promise<void> {
  if (isLoading || document.hidden) return;
  isLoading = true;
  try {
    clusterHealth.value = await read<ClusterHealth>('v1/cluster-health');
    areProblemsStale.value = false;
  } catch {
    areProblemsStale.value = true;
  } finally {
    isLoading = false;
  }
}
