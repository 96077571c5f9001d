import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { DeclaredJob, RunSummary } from '../../../api/jobs.ts';
import { useRunStatus } from '../data/run-status.ts';
import { jobs, now, openRun, query } from '../data/state.ts';
import { timeOf } from '../model/format.ts';
import { countsOf, labelOf, runsInOrder, shapeOfTone, toneOfRun, toneOfTarget } from '../model/jobs.ts';
import { findByWords } from '../model/search.ts';
import { Catalog, More, NoMatch, PAGE_SIZE } from './list-parts.tsx';
import { RunDetails } from './run-details.tsx';
import { StatusIcon } from './status-icon.tsx';

/** One row per run. Clicking a row lists the targets of the run. */
export function JobList(): JSX.Element {
  const list = jobs.value;
  const [limit, setLimit] = useState(PAGE_SIZE);
  const all = findByWords(query.value, runsInOrder(list?.runs ?? []), (run) => [
    run.job,
    run.id,
    run.state,
    run.by,
    run.coordinator,
  ]);
  // The expanded run stays visible even if its position in the list is past the row limit.
  const rows = all.filter(({ id }, index) => index < limit || id === openRun.value);
  return (
    <Catalog title="Jobs" hint="Job, run ID, state, user">
      {all.length === 0 && <EmptyList />}
      <ul>
        {rows.map((run) => (
          <Run key={run.id} listed={run} />
        ))}
      </ul>
      <More hidden={all.length - rows.length} show={() => setLimit(limit + PAGE_SIZE)} />
      {list !== undefined && <Declared node={list.node} declared={list.jobs} />}
    </Catalog>
  );
}

function EmptyList(): JSX.Element {
  const list = jobs.value;
  if (list === undefined) return <p class="nobody">Waiting for the runs from the agent.</p>;
  if (list.runs.length > 0) return <NoMatch what="runs" total={list.runs.length} />;
  return (
    <p class="nobody">
      {list.node} has not coordinated or run a job yet. To start a job, use <code>reeve job run NAME</code>.
    </p>
  );
}

function Declared({
  node,
  declared,
}: {
  node: string;
  declared: readonly DeclaredJob[];
}): JSX.Element | null {
  if (declared.length === 0) return null;
  return (
    <p class="more labels">
      Jobs that {node} declares:
      {declared.map(({ name }) => (
        <span key={name} class="chip">
          {name}
        </span>
      ))}
    </p>
  );
}

function Run({ listed }: { listed: RunSummary }): JSX.Element {
  const isOpen = openRun.value === listed.id;
  // If another member coordinates an active run, this agent's list has the states of only some targets.
  const isPartial = listed.state === 'running' && listed.coordinator !== jobs.value?.node;
  const [found, hasFailed] = useRunStatus(listed, isOpen || isPartial);
  const run = hasFailed ? listed : (found ?? listed);
  const { id, job, state, by, startedAt, total } = run;
  const counts = countsOf(run);
  const tone = toneOfRun(state);
  return (
    <li>
      <button
        type="button"
        class="service run"
        data-run={id}
        aria-expanded={isOpen}
        onClick={() => {
          openRun.value = isOpen ? '' : id;
        }}
      >
        <StatusIcon shape={shapeOfTone(tone)} />
        <span>
          <b class="name">{job}</b>{' '}
          <span class="origin">
            <time dateTime={startedAt}>{timeOf(Date.parse(startedAt), now.value)}</time> by {by}
          </span>
        </span>
        <span class={`outcome ${tone}`}>{state}</span>
        <span class="shares" aria-hidden="true">
          {counts.map(([each, count]) => (
            <i key={each} class={toneOfTarget(each)} style={{ flexGrow: count }} />
          ))}
        </span>
        <span class="problems">
          <span>
            {(run.counts['succeeded'] ?? 0).toLocaleString('en')} of {total.toLocaleString('en')} succeeded{' '}
          </span>
          {counts
            .filter(([each]) => each !== 'succeeded')
            .map(([each, count]) => (
              <span key={each} class={toneOfTarget(each)}>
                {count.toLocaleString('en')} {labelOf(each)}{' '}
              </span>
            ))}
        </span>
      </button>
      {isOpen && <RunDetails run={run} found={found} hasFailed={hasFailed} />}
    </li>
  );
}
