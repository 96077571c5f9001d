import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { RunSummary, TargetRecord } from '../../../api/jobs.ts';
import type { PublicRunStatus } from '../../../api/public-status.ts';
import { now } from '../data/state.ts';
import { sentence, spanOf } from '../model/format.ts';
import {
  describeRollout,
  detailsOf,
  durationOf,
  labelOf,
  shapeOfTone,
  targetsInOrder,
  toneOfTarget,
} from '../model/jobs.ts';
import { MemberLink, More, PAGE_SIZE } from './list-parts.tsx';
import { StatusIcon } from './status-icon.tsx';

interface Props {
  readonly run: RunSummary;
  /** Undefined until the targets have been loaded. */
  readonly found: PublicRunStatus | undefined;
  readonly hasFailed: boolean;
}

/** Shows the plan of a run and the state of each target. */
export function RunDetails({ run, found, hasFailed }: Props): JSX.Element {
  const { id, reason, coordinator, startedAt, endedAt } = run;
  const [limit, setLimit] = useState(PAGE_SIZE);
  const targets = targetsInOrder(found?.targets ?? []);
  const messages = [...(reason ? [reason] : []), ...(found?.notes ?? [])];
  return (
    <div class="instances">
      <div class="plan">
        <p class="quiet">
          Run <code>{id}</code>, coordinated by {coordinator}.{' '}
          {found && `${describeRollout(found.rollout)}. `}
          {endedAt !== undefined && `The run took ${spanOf(Date.parse(endedAt) - Date.parse(startedAt))}.`}
        </p>
        {messages.map((text) => (
          <p key={text}>{sentence(text)}</p>
        ))}
        {hasFailed && (
          <p role="alert">Cannot load the targets of this run, so they may be out of date. Retrying.</p>
        )}
        <p class="quiet">
          To read the output: <code>reeve job logs {id} NODE</code>
        </p>
      </div>
      <ul>
        {targets.slice(0, limit).map((target) => (
          <Target key={target.node} target={target} />
        ))}
      </ul>
      <More hidden={targets.length - limit} show={() => setLimit(limit + PAGE_SIZE)} />
    </div>
  );
}

function Target({ target }: { target: TargetRecord }): JSX.Element {
  const { node, state } = target;
  const tone = toneOfTarget(state);
  return (
    <li class="instance target" data-target={node}>
      <StatusIcon shape={shapeOfTone(tone)} />
      <span>
        <MemberLink name={node} />
      </span>
      <span class={`status ${tone}`}>
        {labelOf(state)} <span class="took">{durationOf(target, now.value)}</span>
      </span>
      <span class="details">{detailsOf(target).join('; ')}</span>
    </li>
  );
}
