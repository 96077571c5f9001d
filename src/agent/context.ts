import type { ReachabilitySweep } from '../policy/roll-call.ts';
import type { Cluster } from '../runtime/cluster.ts';
import type { AgentSettings } from './config/settings.ts';
import type { AgentLog } from './log/logging.ts';
import type { MetricsHub } from './metrics/hub.ts';
import type { HistoryRecorder } from './parts/history.ts';
import type { ProcessHost } from './world.ts';

/** What every part of a running agent works with. */
export interface AgentContext {
  readonly world: ProcessHost;
  readonly log: AgentLog;
  /** Takes measurements; undefined where none are configured. */
  readonly metrics: MetricsHub | undefined;
  readonly cluster: Cluster;
  /** Finds out who does not answer this node. */
  readonly reachability: ReachabilitySweep;
  /** Takes what is worth remembering. */
  readonly history: HistoryRecorder;
  /** As they are in force: a reload changes them. */
  readonly settings: () => AgentSettings;
}
