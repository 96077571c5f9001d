// What a drain and a run of a job both need to know.

import type { Millis } from '../base/machine.ts';
import * as s from './schema.ts';

/**
 * The minimum duration of a drain if the cluster has members that cannot confirm drains. In a quiet cluster, the
 * slowest recipe (twemproxy) applies a change after 26 seconds. The HAProxy and nginx recipes need
 * at most 15 seconds.
 */
export const LEGACY_DRAIN_WAIT_MS: Millis = 30_000;

/** The members that may still send traffic to a target after the target has entered maintenance mode. */
export const DRAIN_PEERS = s.object({
  /** The members that must confirm a drain. */
  balancers: s.texts,
  /** True if the cluster has members that cannot confirm a drain, so that targets also wait for a fixed time. */
  legacy: s.flag,
  /** The longest DNS TTL of any member. */
  dnsTtlMs: s.duration,
});
export type DrainPeers = s.Infer<typeof DRAIN_PEERS>;

export const NO_PEERS: DrainPeers = { balancers: [], legacy: false, dnsTtlMs: 0 };

/** The state of the host before its drain. */
export const BASELINE = s.object({
  /** The duties that the host owned or claimed. */
  duties: s.texts,
  /** The failing checks that belonged only to services that `-service` did not name. */
  excusedChecks: s.texts,
  /** The units of the host's balancers that were running. They are read after the drain, because a duty may stop one. */
  units: s.optional(s.texts),
  /** On a host without checks, the open ports to which its balancers send requests. */
  ports: s.optional(s.list(s.count)),
});
export type Baseline = s.Infer<typeof BASELINE>;
export type RunningPrograms = Pick<Baseline, 'units' | 'ports'>;

/** The checks that must pass after a job: those in `listed`, or without such a list, all except those in `excused`. */
export interface CheckSelection {
  readonly listed?: readonly string[] | undefined;
  readonly excused?: readonly string[] | undefined;
  /** The units that must also be running, if a balancer still uses them. */
  readonly units?: readonly string[] | undefined;
  /** The ports that must be open, if the host has no checks and the job lists none. */
  readonly ports?: readonly number[] | undefined;
  /** True if the balancers that could use the host before its drain must reach it again. */
  readonly needsPools?: boolean;
}

export interface ReturnRules extends CheckSelection {
  /** How long a balancer that could use the host before the job may fail to do so. */
  readonly checksTimeoutMs: number;
  /** The run that drains the host again after such a failure. */
  readonly run: { readonly id: string; readonly job: string };
}
