import type { JSX } from 'preact';
import type { ClusterProblem } from '../../../api/health.ts';
import { notAskedGroups } from '../../../api/not-asked.ts';
import { clusterHealth, clusterProblems, memberProblems } from '../data/state.ts';
import { countOf, listOf, sentence } from '../model/format.ts';
import { Prose } from './prose.tsx';
import { StatusIcon } from './status-icon.tsx';

/** A longer list of members is collapsed. */
const MAX_NAMES = 3;

/** Lists the problems of all members, and the members whose problems are unknown. */
export function Problems(): JSX.Element | null {
  const problems = clusterProblems.value;
  const { silent = [], not_asked = [] } = clusterHealth.value ?? {};
  if (problems.length + silent.length + not_asked.length === 0) return null;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll the list
    <section class="reported" aria-labelledby="problems-title" tabIndex={0}>
      <h2 id="problems-title">Problems of live members: {problems.length || 'none'}</h2>
      <ul>
        {problems.map((problem) => (
          <Problem key={problem.what + problem.text + problem.next} {...problem} />
        ))}
      </ul>
      {silent.length > 0 && <p class="quiet reason">No answer from {silent.join(', ')}.</p>}
      {notAskedGroups(clusterHealth.value ?? {}).map(({ kind, names }) => (
        <p key={kind} class="quiet reason">
          {countOf(names.length, 'member')} not asked ({kind}): {listOf(names)}.
        </p>
      ))}
    </section>
  );
}

/**
 * Lists the problems that one member reports, and those that balancers report about it. If they are unknown, the
 * member's explanation gives the reason.
 */
export function MemberProblems({ name }: { name: string }): JSX.Element | null {
  const own = memberProblems.value.get(name) ?? [];
  if (own.length === 0) return null;
  return (
    <>
      <h3>Current problems</h3>
      <ul class="own-problems">
        {own.map((problem) => (
          <Problem
            key={problem.what + problem.text + problem.next}
            {...problem}
            {...(problem.members?.includes(name) && { members: [] })}
          />
        ))}
      </ul>
    </>
  );
}

function Problem({ severity, text, next, members = [] }: ClusterProblem): JSX.Element {
  const place = members.length === 0 ? '' : `on ${members.length > 1 ? 'each' : members[0]}: `;
  return (
    <li class={severity}>
      <StatusIcon shape="warning" />
      <div>
        {members.length > 0 && <b>{listOf(members, MAX_NAMES)}: </b>}
        <Prose text={text} />
        <span class="quiet reason">
          <Prose text={sentence(place + next)} />
        </span>
        {members.length > MAX_NAMES && (
          <details class="quiet reason">
            <summary>All {countOf(members.length, 'member')}</summary>
            {members.join(', ')}
          </details>
        )}
      </div>
    </li>
  );
}
