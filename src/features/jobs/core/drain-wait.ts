import type { Millis } from '../../../base/machine.ts';

/**
 * The minimum duration of a drain if the cluster has members that cannot confirm drains. In a quiet cluster, the
 * slowest recipe (twemproxy) applies a change after 26 seconds. The HAProxy and nginx recipes need
 * at most 15 seconds.
 */
export const LEGACY_DRAIN_WAIT_MS: Millis = 30_000;
