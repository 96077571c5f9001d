// Puts the diagnosis of the cluster into words, with one short sentence for each kind of problem.

import type { Diagnosis } from '../../../api/diagnosis.ts';
import type { ClusterProblem, MemberRecord } from '../../../api/health.ts';
import { differingHosts, type ReleaseFinding } from '../../../api/release-finding.ts';
import type { ServiceRecord } from '../../../api/services.ts';
import { MAX_REBOOT_MINUTES } from '../../../events/absence.ts';
import { countOf, listOf } from './format.ts';
import { verdictText } from './releases.ts';
import { failingByMember } from './services.ts';

export interface Headline {
  /** The problem that needs attention; absent if the cluster is healthy. */
  readonly problem?: string;
  readonly rest: string;
}

/** The headline has its own words for these kinds of problem. */
const DESCRIBED_KINDS = ['maint', 'duty', 'duty-script', 'silent', 'balancer'];

export function headlineOf(
  { affected, unplanned, releases }: Diagnosis,
  members: readonly MemberRecord[],
  services: readonly ServiceRecord[],
): Headline {
  const { failed, failing, overdue, down, degraded, maintenance } = affected;
  const failingServices = failingByMember(services, [...failed, ...failing]);
  const degradedServices = failingByMember(
    services.filter(({ name }) => degraded.includes(name)),
    [...failed, ...failing],
  );
  const degradedNames = [...new Set([...degradedServices.values()].flat())].sort();
  const troubled = releases.filter(({ needsOperator }) => needsOperator);
  const running = releases.filter(({ verdict }) => verdict === 'deploying');
  const notable = releases.filter(
    ({ verdict, setback, needsOperator }) => !needsOperator && (verdict !== 'ok' || setback !== undefined),
  );
  const problem = [
    ...troubled.map(verdictText),
    ...sentence(failed, () => `${namesText(failed)} failed.`),
    ...sentence(overdue, () => `${namesText(overdue)} stopped over ${MAX_REBOOT_MINUTES} minutes ago.`),
    ...sentence(failing, () => `The checks of ${namesText(failing)} are failing.`),
    ...sentence(down, () => `${servicesAre(down)} down.`),
    ...sentence(
      degradedNames,
      () => `${servicesAre(degradedNames)} failing on ${namesText([...degradedServices.keys()])}.`,
    ),
    ...balancerProblems(unplanned),
    ...dutyProblems(unplanned),
    ...otherProblems(
      withoutVerdicts(unplanned, [...troubled, ...running]),
      new Set([...failed, ...failing, ...failingServices.keys()]),
    ),
  ].join(' ');
  const drained =
    maintenance.length === 0 ? '' : `, ${maintenance.length.toLocaleString('en')} in maintenance`;
  return {
    ...(problem !== '' && { problem }),
    rest: [...notable.map(verdictText), `${aliveText(members, problem !== '')}${drained}.`].join(' '),
  };
}

function sentence(subjects: readonly unknown[], text: () => string): string[] {
  return subjects.length === 0 ? [] : [text()];
}

/** A host that lacks the job or its current run causes a problem too, which adds nothing to the verdict. */
function withoutVerdicts(
  problems: readonly ClusterProblem[],
  releases: readonly ReleaseFinding[],
): readonly ClusterProblem[] {
  const differing = new Set(releases.flatMap(differingHosts));
  const namesUndeclared = releases.some(({ hosts }) => hosts['undeclared'] !== undefined);
  return problems.flatMap((problem) => {
    if (problem.what !== 'job') return problem;
    if (problem.members === undefined) return namesUndeclared ? [] : problem;
    return { ...problem, members: problem.members.filter((name) => !differing.has(name)) };
  });
}

function balancerProblems(problems: readonly ClusterProblem[]): string[] {
  const balancers = [
    ...new Set(problems.flatMap(({ what, members = [] }) => (what === 'balancer' ? members : []))),
  ];
  const subject = balancers.length === 1 ? 'The balancer' : 'The balancers';
  return sentence(balancers, () => `${subject} on ${namesText(balancers)} cannot use some servers.`);
}

function dutyProblems(problems: readonly ClusterProblem[]): Set<string> {
  const dutiesWith = (kind: string) => problems.filter(({ what }) => what === kind).map(({ duty }) => duty);
  return new Set([
    ...dutiesWith('duty').map((duty) => `Duty ${duty} has no owner.`),
    ...dutiesWith('duty-script').map((duty) => `Duty ${duty} is failing.`),
  ]);
}

/** Omits the members that the headline has already `described`, so that it names each member once. */
function otherProblems(problems: readonly ClusterProblem[], described: ReadonlySet<string>): string[] {
  const others = problems.filter(({ what }) => !DESCRIBED_KINDS.includes(what));
  const reporters = new Set(others.flatMap(({ members = [] }) => members));
  const names = [...reporters].filter((name) => !described.has(name));
  const also = names.length < reporters.size ? 'also ' : '';
  const general = others.filter(({ members }) => members === undefined);
  return [
    ...sentence(names, () => `Problems ${also}on ${namesText(names)}.`),
    ...sentence(general, () => `The cluster has ${countOf(general.length, 'problem')}.`),
    ...(problems.some(({ what }) => what === 'silent') ? ['Not all members answer.'] : []),
  ];
}

function servicesAre(names: readonly string[]): string {
  if (names.length === 1) return `Service ${names[0]} is`;
  return names.length > 3 ? `${countOf(names.length, 'service')} are` : `Services ${listOf(names)} are`;
}

function namesText(names: readonly string[]): string {
  return names.length > 3 ? countOf(names.length, 'member') : listOf(names);
}

/** Summarizes how many members are alive, without a final period. */
function aliveText(members: readonly MemberRecord[], hasProblem: boolean): string {
  const alive = members.filter(({ status }) => status === 'alive').length;
  if (members.some(({ status }) => status === 'failed'))
    return `${alive.toLocaleString('en')} of ${members.length.toLocaleString('en')} alive`;
  if (members.length === 0) return 'No member is known yet';
  if (members.length === 1) return `${hasProblem ? 'This node' : members[0]?.name} is alone`;
  if (alive === members.length) return `All ${alive.toLocaleString('en')} members are alive`;
  return `${countOf(alive, 'member')} alive, none failed`;
}
