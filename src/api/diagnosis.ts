// Works out what is wrong with the cluster. `reeve status`, `reeve health -all` and the web UI only put the result into words.

import { byName } from '../base/text.ts';
import { isStopped } from '../events/absence.ts';
import type { MemberInfo } from '../events/event.ts';
import type { AbsentMember, ClusterProblem } from './health.ts';
import { type ReleaseFinding, releaseFinding } from './release-finding.ts';
import type { ReleaseRecord } from './releases.ts';
import { outOfService } from './service.ts';

export interface ServiceCount {
  readonly name: string;
  readonly healthy: number;
  readonly total: number;
}

export interface ClusterFacts {
  readonly members: readonly Pick<MemberInfo, 'name' | 'status' | 'tags' | 'expectedBack'>[];
  /** The services in the catalog. */
  readonly services: readonly (ServiceCount & {
    readonly instances?: readonly { readonly node: string }[];
  })[];
  /** The problems that the members report. */
  readonly problems: readonly ClusterProblem[];
  readonly absent?: readonly AbsentMember[] | undefined;
  readonly releases?: readonly ReleaseRecord[] | undefined;
}

/** What the member list and the catalog show, in the order of display. `down` and `degraded` apply to services. */
export const CONDITIONS = ['down', 'degraded', 'failed', 'failing', 'maintenance', 'overdue'] as const;
export type Condition = (typeof CONDITIONS)[number];

export interface Diagnosis {
  /** The names of the services or members in each condition. */
  readonly affected: Readonly<Record<Condition, readonly string[]>>;
  /** The members that have left, and are expected back. */
  readonly stopped: readonly string[];
  /** Includes the instances of absent members. */
  readonly services: readonly ServiceCount[];
  /** The members' problems, without those of a normal catch-up. */
  readonly reported: readonly ClusterProblem[];
  /** `reported`, without the problems that a host has only because a running deploy is updating it. */
  readonly unplanned: readonly ClusterProblem[];
  readonly releases: readonly ReleaseFinding[];
}

/** The kinds of problem that a host reports while a job drains it and restarts its application. */
const DRAIN_KINDS = ['maint', 'check', 'service'];

const CATCH_UP_KINDS = [...DRAIN_KINDS, 'job'];

const catchingUpIn = (releases: readonly ReleaseRecord[]): ReadonlySet<string> =>
  new Set(releases.flatMap(({ catchingUp = [] }) => catchingUp));

const namesOf = (list: readonly { readonly name: string }[]): string[] => list.map(({ name }) => name);

export function diagnose(facts: ClusterFacts): Diagnosis {
  const { absent = [], releases = [] } = facts;
  const catchingUp = catchingUpIn(releases);
  const members = facts.members.filter(({ name }) => !catchingUp.has(name));
  const problems = withoutHosts(facts.problems, catchingUp, CATCH_UP_KINDS);
  const coming = (service: string): number =>
    facts.services.find(({ name }) => name === service)?.instances?.filter(({ node }) => catchingUp.has(node))
      .length ?? 0;
  const isDegraded = ({ name, healthy, total }: ServiceCount): boolean =>
    healthy > 0 && healthy < total && healthy + coming(name) < total;
  const stopped = namesOf(members.filter(isStopped));
  const services = withAbsent(facts.services, absent, new Set(stopped));
  const failed = members.filter(({ status, expectedBack }) => status === 'failed' && expectedBack !== false);
  return {
    affected: {
      down: namesOf(services.filter(({ healthy }) => healthy === 0)),
      degraded: namesOf(services.filter(isDegraded)),
      failed: namesOf(failed),
      failing: namesOf(members.filter((member) => outOfService(member) === 'failing')),
      maintenance: namesOf(members.filter((member) => outOfService(member) === 'maintenance')),
      overdue: namesOf(absent.filter(({ overdue }) => overdue)),
    },
    stopped,
    services,
    reported: problems,
    unplanned: withoutRunningDrains(problems, releases),
    releases: releases.map(releaseFinding),
  };
}

/** Adds the instances that the catalog lacks. A stopped host counts only for a service that has no other instance. */
function withAbsent(
  present: readonly ServiceCount[],
  absent: readonly AbsentMember[],
  stopped: ReadonlySet<string>,
): readonly ServiceCount[] {
  const counts = new Map(present.map(({ name, healthy, total }) => [name, { name, healthy, total }]));
  const add = (name: string): void => {
    const { healthy = 0, total = 0 } = counts.get(name) ?? {};
    counts.set(name, { name, healthy, total: total + 1 });
  };
  const servicesOf = (hasStopped: boolean): string[] =>
    absent.flatMap(({ name, services }) => (stopped.has(name) === hasStopped ? services : []));
  for (const name of servicesOf(false)) add(name);
  for (const name of servicesOf(true).filter((service) => !counts.has(service))) add(name);
  return [...counts.values()].sort(byName);
}

/** Omits what a host reports merely because a running deploy is updating it. */
export function withoutRunningDrains(
  problems: readonly ClusterProblem[],
  releases: readonly ReleaseRecord[],
): readonly ClusterProblem[] {
  const updating = new Set(
    releases.flatMap(({ verdict, hosts }) => (verdict === 'deploying' && hosts['updating']) || []),
  );
  return withoutHosts(problems, updating, DRAIN_KINDS);
}

function withoutHosts(
  problems: readonly ClusterProblem[],
  hosts: ReadonlySet<string>,
  kinds: readonly string[],
): readonly ClusterProblem[] {
  return problems.flatMap((problem) => {
    if (problem.members === undefined || !kinds.includes(problem.what)) return problem;
    const members = problem.members.filter((name) => !hosts.has(name));
    return members.length === 0 ? [] : { ...problem, members };
  });
}
