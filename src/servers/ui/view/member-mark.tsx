import type { JSX } from 'preact';
import type { MemberRecord } from '../../../api/health.ts';
import { failingServices, memberProblems, releases } from '../data/state.ts';
import { countOf } from '../model/format.ts';
import { failedHostsOf } from '../model/releases.ts';
import { isOut, SERVICE_STATUS_LABELS, serviceStatusOf } from '../model/service-status.ts';

/** The verb is a separate element, so that it stays visible if the name of the service is truncated. */
function failingLabelOf(services: readonly string[]): JSX.Element | string {
  if (services.length > 1) return `${services.length} services fail`;
  return (
    <>
      <span>{services[0]}</span> fails
    </>
  );
}

interface Mark {
  readonly className: string;
  readonly shape: string;
  readonly label: JSX.Element | string;
  readonly title?: string;
}

/** Returns the most important reason why a member needs attention. */
export function markOf(member: MemberRecord): Mark | undefined {
  const isAlive = member.status === 'alive';
  const failedJob = releases.value.find(
    (release) =>
      release.hosts['failed']?.includes(member.name) || failedHostsOf(release).includes(member.name),
  )?.job;
  if (isAlive && failedJob !== undefined) {
    const label = (
      <>
        <span>{failedJob}</span> failed
      </>
    );
    return { className: 'service-failing', shape: 'failing', label, title: `${failedJob} failed` };
  }
  const failing = isAlive && !isOut(member) ? failingServices.value.get(member.name) : undefined;
  if (failing !== undefined) {
    const title = `Failing: ${failing.join(', ')}`;
    return { className: 'service-failing', shape: 'failing', label: failingLabelOf(failing), title };
  }
  const unfit = serviceStatusOf(member);
  if (unfit !== undefined) return { className: unfit, shape: unfit, label: SERVICE_STATUS_LABELS[unfit] };
  const problems = isAlive ? memberProblems.value.get(member.name) : undefined;
  if (problems === undefined) return undefined;
  const title = problems.map(({ text }) => text).join('\n');
  const isUnusable = problems.some(({ servers }) => servers?.includes(member.name));
  const label = isUnusable ? 'unusable' : countOf(problems.length, 'problem');
  return { className: 'has-problems', shape: 'warning', label, title };
}
