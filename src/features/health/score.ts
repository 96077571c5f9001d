import type { Millis } from '../../base/machine.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { repeat } from '../../system/platform/clock.ts';

const SAMPLE_MS: Millis = 5_000;

/** Lifeguard's local health score. */
export function scoreOf(cluster: FeatureHost['cluster']): number {
  return Number(cluster.stats().get('health_score') ?? 0);
}

/** Returns a function that gives the time for which the score has been above 0. */
export function watchScore({ clock, cluster }: Pick<FeatureHost, 'clock' | 'cluster'>): () => Millis {
  let since: Millis | undefined;
  const sample = (): Millis => {
    since = scoreOf(cluster) === 0 ? undefined : (since ?? clock.now());
    return since === undefined ? 0 : clock.now() - since;
  };
  repeat(clock, SAMPLE_MS, sample, cluster.signal);
  return sample;
}
