import type { HealthProblem } from './health.ts';

/** Sorts critical problems before warnings. */
export function bySeverity(a: HealthProblem, b: HealthProblem): number {
  return Number(b.severity === 'critical') - Number(a.severity === 'critical');
}
