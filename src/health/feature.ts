import type { Feature } from '../feature/feature.ts';
import type { FeatureHost } from '../feature/host.ts';
import type { HealthConfig } from './config.ts';
import { type HealthSources, healthOf } from './health.ts';
import { MemberRecords } from './member-records.ts';
import { NetworkMonitor } from './network-monitor.ts';

export function healthFeature(
  host: FeatureHost<HealthConfig>,
  featureProblems: HealthSources['featureProblems'],
) {
  const network = new NetworkMonitor(host);
  const members = new MemberRecords({ ...host, network });
  const operations = {
    health: () => healthOf({ ...host, network, featureProblems }),
    'member-list': () => members.list(),
  } satisfies Feature['operations'];
  return { operations, network, members, featureProblems };
}
