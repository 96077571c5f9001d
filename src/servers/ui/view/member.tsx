import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { MemberRecord } from '../../../api/health.ts';
import type { HistoryEntry, MemberDetail } from '../../../api/history.ts';
import { read } from '../data/api.ts';
import {
  isDisconnected,
  memberHistories,
  memberProblems,
  members,
  now,
  selected,
  services,
  showTagged,
} from '../data/state.ts';
import { dutiesOf } from '../model/duties.ts';
import { describeEntry, entriesAbout, exactTimeOf, rttOf, timeOf } from '../model/format.ts';
import { statusLabelOf } from '../model/members.ts';
import { userTagsOf } from '../model/search.ts';
import { endpointOf, INSTANCE_LABELS, instancesInOrder, shapeOf } from '../model/services.ts';
import { markOf } from './member-mark.tsx';
import { MemberProblems } from './problems.tsx';
import { Prose } from './prose.tsx';
import { MemberReleases } from './releases.tsx';
import { StatusIcon } from './status-icon.tsx';

export function MemberView({ name }: { name: string }): JSX.Element {
  const box = useRef<HTMLElement>(null);
  const member = members.value.find((each) => each.name === name);
  const [found, error] = useWhy(name, member);
  useLayoutEffect(() => {
    const before = document.activeElement;
    box.current?.focus({ preventScroll: true });
    const onKey = ({ key }: KeyboardEvent): void => {
      if (key === 'Escape') selected.value = '';
    };
    addEventListener('keydown', onKey);
    return () => {
      removeEventListener('keydown', onKey);
      // If the user clicked another member, that member already has the focus.
      const isFree = document.activeElement === document.body || document.activeElement?.closest('.member');
      if (isFree && before instanceof HTMLElement) before.focus({ preventScroll: true });
    };
  }, []);
  return (
    <section class="member" ref={box} tabIndex={-1} aria-labelledby="member-title">
      <button
        type="button"
        class="close"
        aria-label="Close"
        aria-keyshortcuts="Escape"
        onClick={() => {
          selected.value = '';
        }}
      >
        ×
      </button>
      <h2 id="member-title">
        {member && <StatusIcon shape={markOf(member)?.shape ?? member.status} />}
        {name}
      </h2>
      {member === undefined && <p>No member has this name now.</p>}
      <MemberReleases name={name} />
      {member?.status === 'alive' && <MemberProblems name={name} />}
      {found !== undefined && found.member.status === member?.status && <Why answer={found} />}
      {error !== '' && <p class="quiet">{error}</p>}
      {member && <Facts member={member} />}
      <Services node={name} />
      {found !== undefined && <Past answer={found} />}
    </section>
  );
}

/** An explanation also ages without a history entry, because it has durations and the result of a probe. */
const REFRESH_MS = 15_000;

/** Fetches the member's details, and fetches them again whenever they may be out of date. */
function useWhy(name: string, member: MemberRecord | undefined): [MemberDetail | undefined, string] {
  const [found, setFound] = useState<MemberDetail>();
  const [error, setError] = useState('');
  const last = memberHistories.value.of.get(name)?.at(-1)?.id;
  const problems = memberProblems.value
    .get(name)
    ?.map(({ text }) => text)
    .join();
  const state = JSON.stringify([member?.status, member?.expected_back, member?.tags]);
  // A hidden page does not refresh, because the agent contacts the member.
  const period = document.hidden ? 0 : Math.floor(now.value / REFRESH_MS);
  const isConnected = !isDisconnected.value;
  // Details from before an outage of the agent must not outlast the banner.
  useLayoutEffect(() => {
    if (isConnected) setFound(undefined);
  }, [isConnected]);
  useEffect(() => {
    if (!isConnected) return undefined;
    let isWanted = true;
    read<MemberDetail>(`v1/members/${encodeURIComponent(name)}`).then(
      (answer) => {
        if (!isWanted) return;
        setFound(answer);
        setError('');
      },
      () => {
        if (!isWanted) return;
        setFound(undefined);
        setError('Cannot load the details of this member.');
      },
    );
    return () => {
      isWanted = false;
    };
  }, [name, last, problems, state, period, isConnected]);
  return [found?.member.name === name ? found : undefined, error];
}

function Why({ answer: { member, why } }: { answer: MemberDetail }): JSX.Element {
  // `MemberProblems` already shows these problems and their steps.
  const shown = (member.status === 'alive' && memberProblems.value.get(member.name)) || [];
  const sentences = why.sentences.filter(
    (sentence) => !shown.some(({ text }) => sentence.endsWith(`: ${text}.`)),
  );
  const steps = why.next.filter(
    (step) => !shown.some(({ next }) => step.toLowerCase().endsWith(next.toLowerCase())),
  );
  return (
    <div class="why">
      <p class="verdict">
        <Prose text={why.verdict} />
      </p>
      {[...(why.listings ?? []).map(({ text }) => text), ...sentences].map((sentence) => (
        <p key={sentence}>
          <Prose text={sentence} />
        </p>
      ))}
      {steps.length > 0 && (
        <>
          <h3>Next steps</h3>
          <ul>
            {steps.map((step) => (
              <li key={step}>
                <Prose text={step} />
              </li>
            ))}
          </ul>
        </>
      )}
    </div>
  );
}

function Facts({ member }: { member: MemberRecord }): JSX.Element {
  const { agent, rtt_ms: rtt, since, reported_by: by } = member;
  const facts: readonly (readonly [string, string | undefined])[] = [
    ['address', endpointOf(member)],
    ['round trip', rtt === undefined ? undefined : rttOf(rtt)],
    [
      statusLabelOf(member),
      since === undefined ? undefined : `since ${timeOf(Date.parse(since), now.value)}`,
    ],
    ['told by', by],
    ['agent', agent],
    ['owns duties', dutiesOf(member).join(', ')],
  ];
  return (
    <>
      <dl>
        {facts.map(
          ([key, value]) =>
            value !== undefined &&
            value !== '' && (
              <div key={key}>
                <dt>{key}</dt>
                <dd>{value}</dd>
              </div>
            ),
        )}
      </dl>
      <p class="tags">
        {userTagsOf(member).map(([key, value]) => (
          <button
            key={key}
            type="button"
            title="Show all members with this tag"
            onClick={() => showTagged(key, value)}
          >
            {key}={value}
          </button>
        ))}
      </p>
    </>
  );
}

function Services({ node }: { node: string }): JSX.Element | null {
  const own = services.value.flatMap(({ instances }) => instances.filter((each) => each.node === node));
  if (own.length === 0) return null;
  return (
    <>
      <h3>Services</h3>
      <ul class="provided">
        {instancesInOrder(own).map((instance) => (
          <li key={instance.id}>
            <StatusIcon shape={shapeOf(instance.status)} />
            <span>
              {instance.name} <span class="address quiet">{endpointOf(instance)}</span>
            </span>
            <span class={`status ${instance.status}`}>{INSTANCE_LABELS[instance.status]}</span>
          </li>
        ))}
      </ul>
    </>
  );
}

const MAX_LINES = 40;

function Past({ answer }: { answer: MemberDetail }): JSX.Element | null {
  const history = entriesAbout(answer.member.name, answer.history);
  if (history.length === 0) return null;
  return (
    <>
      <h3>History</h3>
      <ol class="past">
        {history
          .slice(-MAX_LINES)
          .reverse()
          .map((entry) => (
            <li key={entry.id}>
              <time dateTime={entry.at} title={entry.at}>
                {now.value - Date.parse(entry.at) < 43_200_000
                  ? exactTimeOf(Date.parse(entry.at))
                  : timeOf(Date.parse(entry.at), now.value)}
              </time>
              <Seen entry={entry} />
            </li>
          ))}
      </ol>
    </>
  );
}

/** Short labels for some types of history entry. Each label is followed by the agent's more detailed text. */
const HEADS: Partial<Record<HistoryEntry['type'], string>> = {
  join: 'joined',
  failed: 'failed',
  suspect: 'suspected',
  confirm: 'suspected',
};

function Seen({ entry }: { entry: HistoryEntry }): JSX.Element {
  const { type, name, text } = entry;
  const head = HEADS[type];
  if ((type === 'leave' || type === 'accused') && text !== undefined) return <span>{text}</span>;
  if (name !== undefined) return <span>{`${type} ${name}: ${text ?? ''}`}</span>;
  if (head === undefined) return <span>{describeEntry(entry)}</span>;
  return (
    <span>
      {head} <span class="quiet">{text}</span>
    </span>
  );
}
