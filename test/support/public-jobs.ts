/** Adds `"signers": "none"` to each job, which an agent without a gossip key requires. */
export function publicJobs(jobs: Readonly<Record<string, object>>): Record<string, object> {
  return Object.fromEntries(Object.entries(jobs).map(([name, job]) => [name, { ...job, signers: 'none' }]));
}
