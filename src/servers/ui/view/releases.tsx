import type { JSX } from 'preact';
import type { RunSummary } from '../../../api/jobs.ts';
import { type HostGroup, hostGroupsOf, type ReleaseFinding } from '../../../api/release-finding.ts';
import { type HostState, REPAIR_LABELS } from '../../../api/releases.ts';
import { now, releases } from '../data/state.ts';
import { sentence, timeOf } from '../model/format.ts';
import { hostStateIn, verdictText } from '../model/releases.ts';
import { MemberLink } from './list-parts.tsx';
import { Prose } from './prose.tsx';
import { StatusIcon } from './status-icon.tsx';

/** A longer list of hosts is cut. Each member's panel still shows its state. */
const MAX_NAMES = 8;

const STATE_NAMES: Readonly<Record<HostState, string>> = {
  current: 'current run',
  failing: 'checks fail',
  failed: 'failed',
  updating: 'updating',
  later: 'a later run',
  behind: 'behind',
  undeclared: 'not declared',
  absent: 'absent',
  unknown: 'unknown',
};

/** Before its first complete run, a job has no current run that a host could have or be ahead of. */
const FIRST_STATE_NAMES: typeof STATE_NAMES = {
  ...STATE_NAMES,
  current: 'no run yet',
  later: 'a partial run',
};

/** Shows the verdict on each job with `catch_up`, and which hosts have its current run. */
export function Releases(): JSX.Element | null {
  if (releases.value.length === 0) return null;
  return (
    <section class="releases" aria-labelledby="releases-title">
      <h2 id="releases-title">Releases</h2>
      <ul>
        {releases.value.map((release) => (
          <Release key={release.job} release={release} groups={hostGroupsOf(release)} />
        ))}
      </ul>
    </section>
  );
}

/** Shows the releases of one member. */
export function MemberReleases({ name }: { name: string }): JSX.Element | null {
  const own = releases.value.flatMap((release) => {
    const state = hostStateIn(release, name);
    return state === undefined ? [] : { release, state };
  });
  if (own.length === 0) return null;
  return (
    <div class="releases">
      <h3>Releases</h3>
      <ul>
        {own.map(({ release, state }) => (
          <Release key={release.job} release={release} groups={[[state, [name]]]} />
        ))}
      </ul>
    </div>
  );
}

function iconOf(release: ReleaseFinding): string {
  if (release.needsOperator) return 'failed';
  if (release.setback !== undefined || release.notes !== undefined) return 'warning';
  if (release.verdict === 'ok' && release.catchingUp !== undefined) return 'active';
  if (release.verdict === 'ok' && release.run === undefined) return 'left';
  return { ok: 'done', deploying: 'active', differs: 'warning' }[release.verdict];
}

interface ReleaseProps {
  readonly release: ReleaseFinding;
  readonly groups: readonly HostGroup[];
}

function Release({ release, groups }: ReleaseProps): JSX.Element {
  const { job, run, last, repairs, notes = [] } = release;
  return (
    <li data-release={job}>
      <StatusIcon shape={iconOf(release)} />
      <div>
        <b>{verdictText(release)}</b>
        <dl>
          {groups.map(([state, names]) => (
            <div key={state} data-state={state}>
              <dt>{(run === undefined ? FIRST_STATE_NAMES : STATE_NAMES)[state]}</dt>
              <Hosts names={names} />
            </div>
          ))}
        </dl>
        {run !== undefined && (
          <p class="quiet reason">
            Current run: <code>{run}</code>
          </p>
        )}
        {last !== undefined && last.id !== run && <LastRun run={last} />}
        {notes.map((note) => (
          <p key={note} class="reason">
            <Prose text={sentence(note)} />
          </p>
        ))}
        {repairs.map(({ action }) => (
          <p key={action} class="reason">
            {REPAIR_LABELS[action]}: <code>sudo reeve status</code> prints the command.
          </p>
        ))}
      </div>
    </li>
  );
}

function Hosts({ names }: { names: readonly string[] }): JSX.Element {
  const hidden = names.length - MAX_NAMES;
  return (
    <dd>
      {names.slice(0, MAX_NAMES).map((name) => (
        <MemberLink key={name} name={name} />
      ))}
      {hidden > 0 && `and ${hidden.toLocaleString('en')} more`}
    </dd>
  );
}

function LastRun({ run: { id, state, startedAt, by } }: { run: RunSummary }): JSX.Element {
  return (
    <p class="quiet reason">
      Last run: {state}, started {timeOf(Date.parse(startedAt), now.value)} by {by}. For details:{' '}
      <code>reeve job status {id}</code>
    </p>
  );
}
