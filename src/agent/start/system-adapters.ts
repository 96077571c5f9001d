import type { ClusterFactsConfig } from '../../feature-api/cluster-facts.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { readBootId, readInitId } from '../../features/jobs/target/host-identity.ts';
import { ClusterSettings } from '../../features/settings/feature.ts';
import { type HistoryParts, HistoryRecorder } from '../../runtime/history/recorder.ts';
import { systemPlatform } from '../../runtime/platform.ts';
import { createHostFeatures } from '../features/host-features.ts';
import { holdPort } from '../restart/hold-port.ts';
import { lockStateDirectory } from '../state/directory.ts';
import { startServers } from './servers.ts';

/**
 * Everything through which an agent reaches its host. The simulator replaces these parts, and runs the rest of the agent
 * unchanged.
 */
export const SYSTEM_ADAPTERS = {
  platform: systemPlatform,
  lockStateDirectory,
  readBootId,
  readInitId,
  createHistory: (parts: HistoryParts) => new HistoryRecorder(parts),
  createSettings: (host: FeatureHost<ClusterFactsConfig>) => new ClusterSettings(host),
  createHostFeatures,
  startServers,
  holdPort,
};

export type Adapters = typeof SYSTEM_ADAPTERS;
