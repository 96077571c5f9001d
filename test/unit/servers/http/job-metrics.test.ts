import { expect, it } from 'vitest';
import type { JobList } from '../../../../src/api/jobs.ts';
import { jobMetrics } from '../../../../src/servers/http/metrics/jobs.ts';

const run = (by: string, state: string, endedAt: string) => ({
  job: 'deploy',
  coordinator: 'web1',
  by,
  state,
  endedAt,
  counts: { [state]: 1 },
});

const LIST = {
  node: 'web1',
  jobs: [{ name: 'deploy', release: 'behind' }],
  runs: [run('catch-up', 'succeeded', '1970-01-01T00:00:09Z'), run('root', 'failed', '1970-01-01T00:00:05Z')],
} as unknown as JobList;

function samplesOf(metric: string) {
  const family = jobMetrics(LIST, { jobCounts: [], isDrained: false }).find(({ name }) => name === metric);
  return family?.values.filter(([value]) => value !== 0);
}

it("does not count an attempt to catch up as the job's last run", () => {
  expect(samplesOf('reeve_job_last_run_timestamp_seconds')).toEqual([[5, 'deploy', 'failed']]);
  expect(samplesOf('reeve_job_targets')).toEqual([[1, 'deploy', 'failed']]);
});

it("reports the state of this host's release", () => {
  expect(samplesOf('reeve_release_hosts')).toEqual([[1, 'deploy', 'behind']]);
});
