import type { ClusterProblem, HealthProblem, MemberRecord } from '../../../api/health.ts';
import type { ReleaseRecord } from '../../../api/releases.ts';
import type { ServiceRecord } from '../../../api/services.ts';
import { countOf, listOf } from './format.ts';
import { hostGroupsOf, needsOperator, verdictText } from './releases.ts';
import { serviceStatusOf } from './service-status.ts';
import { failingByMember } from './services.ts';

export interface Headline {
  /** The problem that needs attention; absent if the cluster is healthy. */
  readonly problem?: string;
  readonly rest: string;
}

export function headlineOf(
  members: readonly MemberRecord[],
  problems: readonly HealthProblem[] = [],
  services: readonly ServiceRecord[] = [],
  reported: readonly ClusterProblem[] = [],
  releases: readonly ReleaseRecord[] = [],
): Headline {
  const failed = members
    .filter(({ status, expected_back }) => status === 'failed' && expected_back !== false)
    .map(({ name }) => name);
  const alive = members.filter(({ status }) => status === 'alive').length;
  const unfit = members.map((member) => ({ name: member.name, unfit: serviceStatusOf(member) }));
  const failing = unfit.filter((each) => each.unfit === 'failing').map(({ name }) => name);
  const inMaintenance = unfit.filter((each) => each.unfit === 'maintenance').length;
  const failingServices = failingByMember(
    services.filter(({ healthy }) => healthy > 0),
    [...failed, ...failing],
  );
  const described = new Set([...failed, ...failing, ...failingServices.keys()]);
  const troubled = releases.filter(needsOperator);
  const running = releases.filter(({ verdict }) => verdict === 'deploying');
  const ongoing = releases.filter((release) => release.verdict !== 'ok' && !needsOperator(release));
  const error = [
    ...troubled.map(verdictText),
    ...(failed.length === 0 ? [] : [`${namesText(failed)} failed.`]),
    ...(failing.length === 0 ? [] : [`The checks of ${namesText(failing)} are failing.`]),
    ...serviceProblems(services, failingServices),
    ...problems.filter(({ what }) => what === 'duty').map(({ duty }) => `Duty ${duty} has no owner.`),
    ...new Set(
      problems.filter(({ what }) => what === 'duty-script').map(({ duty }) => `Duty ${duty} is failing.`),
    ),
    ...reportedProblems(withoutVerdicts(reported, [...troubled, ...running]), described),
  ].join(' ');
  const maintenance = inMaintenance === 0 ? '' : `, ${inMaintenance.toLocaleString('en')} in maintenance`;
  return {
    ...(error !== '' && { problem: error }),
    rest: [...ongoing.map(verdictText), `${aliveText(members, alive, error !== '')}${maintenance}.`].join(
      ' ',
    ),
  };
}

/** A host that lacks the current run reports that as a problem too, which adds nothing to the verdict. */
function withoutVerdicts(
  problems: readonly ClusterProblem[],
  releases: readonly ReleaseRecord[],
): readonly ClusterProblem[] {
  const differing = new Set(
    releases.flatMap(hostGroupsOf).flatMap(([state, names]) => (state === 'current' ? [] : names)),
  );
  return problems.map((problem) =>
    problem.what === 'job'
      ? { ...problem, members: (problem.members ?? []).filter((name) => !differing.has(name)) }
      : problem,
  );
}

/** The headline has its own words for these kinds of problem. */
const DESCRIBED_KINDS = ['maint', 'check', 'service', 'duty', 'duty-script'];

/** Omits the members that the headline has already `described`, so that it names each member once. */
function reportedProblems(problems: readonly ClusterProblem[], described: ReadonlySet<string>): string[] {
  const others = problems.filter(({ what }) => !DESCRIBED_KINDS.includes(what));
  const all = [...new Set(others.flatMap(({ members = [] }) => members))];
  const names = all.filter((name) => !described.has(name));
  const also = names.length < all.length ? 'also ' : '';
  return [
    ...(names.length === 0 ? [] : [`Problems ${also}on ${namesText(names)}.`]),
    ...(problems.some(({ what }) => what === 'silent') ? ['Not all members answer.'] : []),
  ];
}

/** Describes the services that are down or failing. `failing` has the failing services of each member. */
function serviceProblems(
  services: readonly ServiceRecord[],
  failing: ReadonlyMap<string, readonly string[]>,
): string[] {
  const down = services.filter(({ healthy }) => healthy === 0).map(({ name }) => name);
  const names = [...new Set([...failing.values()].flat())].sort();
  const subject = (list: readonly string[]): string => {
    if (list.length === 1) return `Service ${list[0]} is`;
    return list.length > 3 ? `${countOf(list.length, 'service')} are` : `Services ${listOf(list)} are`;
  };
  return [
    ...(down.length === 0 ? [] : [`${subject(down)} down.`]),
    ...(names.length === 0 ? [] : [`${subject(names)} failing on ${namesText([...failing.keys()])}.`]),
  ];
}

function namesText(names: readonly string[]): string {
  return names.length > 3 ? countOf(names.length, 'member') : listOf(names);
}

/** Summarizes how many members are alive, without a final period. */
function aliveText(members: readonly MemberRecord[], alive: number, hasProblem: boolean): string {
  if (members.some(({ status }) => status === 'failed'))
    return `${alive.toLocaleString('en')} of ${members.length.toLocaleString('en')} alive`;
  if (members.length === 0) return 'No member is known yet';
  if (members.length === 1) return `${hasProblem ? 'This node' : members[0]?.name} is alone`;
  if (alive === members.length) return `All ${alive.toLocaleString('en')} members are alive`;
  return `${countOf(alive, 'member')} alive, none failed`;
}
