import type { ProcessHost } from '../agent/process-host.ts';
import type { AgentSettings } from '../config/settings.ts';
import type { HistoryRecorder } from '../history/recorder.ts';
import type { AgentLog } from '../log/logging.ts';
import type { ReachabilitySweep } from '../policy/reachability.ts';
import type { Cluster } from '../runtime/cluster.ts';
import type { MetricsHub } from '../statsd/hub.ts';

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
