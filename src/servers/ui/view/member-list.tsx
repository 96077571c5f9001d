import type { JSX, RefObject } from 'preact';
import { useImperativeHandle, useMemo, useRef, useState } from 'preact/hooks';
import type { MemberRecord } from '../../../api/health.ts';
import { MAINT_TAG } from '../../../api/service.ts';
import { members, now, selected, shown } from '../data/state.ts';
import { columnWidthsOf, tagsTextOf } from '../model/columns.ts';
import { dutiesOf, dutyLabelsOf } from '../model/duties.ts';
import { briefTimeOf, listOf, rttOf } from '../model/format.ts';
import { statusLabelOf } from '../model/members.ts';
import { serviceStatusOf } from '../model/service-status.ts';
import { Cursor } from './cursor.tsx';
import { Filters } from './filters.tsx';
import { LaneView } from './lane.tsx';
import { NoMatch } from './list-parts.tsx';
import { markOf } from './member-mark.tsx';
import { useKeptFocus, useRowFocus } from './row-focus.ts';
import { StatusIcon } from './status-icon.tsx';
import { CutOff, Timeline } from './timeline.tsx';
import { useTopOnSearch, useVisibleRows } from './visible-rows.ts';

interface RowList {
  /** Scrolls to a row, and focuses it. */
  goTo(index: number): void;
}

/** One row per member, with its recent states next to its name. */
export function MemberList(): JSX.Element {
  const rows = shown.value;
  const { name, longName, address, tags } = useMemo(() => columnWidthsOf(rows), [rows]);
  const list = useRef<RowList>(null);
  return (
    <section
      class="roll"
      id="members"
      aria-labelledby="members-title"
      style={{
        '--name': `${name}rem`,
        '--long-name': `${longName}rem`,
        '--address': `${address}rem`,
        '--tags': `${tags}rem`,
      }}
    >
      <h2 class="hidden" id="members-title">
        Members
      </h2>
      <Filters enterList={() => list.current?.goTo(0)} />
      <Timeline />
      <Headings />
      <Cursor />
      {rows.length === 0 ? <EmptyList /> : <Rows rows={rows} list={list} />}
    </section>
  );
}

/** A screen reader announces each row as one button, and does not need the headings. */
function Headings(): JSX.Element {
  return (
    <div class="headings" aria-hidden="true">
      <span>Name</span>
      <span>Status / RTT</span>
      <span class="address-heading">Address</span>
      <span class="tags-heading">Tags</span>
      <span class="lane-heading">History</span>
    </div>
  );
}

function EmptyList(): JSX.Element {
  if (members.value.length === 0) return <p class="nobody">Waiting for the member list from the agent.</p>;
  return <NoMatch what="members" total={members.value.length} />;
}

/**
 * If rows are at least this many pixels high, each background stripe covers one row. If rows are shorter, each stripe
 * covers three rows.
 */
const HIGH = 36;

/** Renders the visible rows and the last focused one. One row is in the tab order, and the arrow keys reach the others. */
function Rows({
  rows,
  list,
}: {
  rows: readonly MemberRecord[];
  list: RefObject<RowList | null>;
}): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const [focused, setFocused] = useState<string>();
  const current = rows.findIndex(({ name }) => name === focused);
  const visible = useVisibleRows(box, rows.length);
  const { first, last, height, reveal } = visible;
  const focusRow = useRowFocus(box);
  useKeptFocus(box, visible);
  useTopOnSearch(box);
  const rendered = [...rows.entries()].filter(
    ([index]) => index === current || (index >= first && index < last),
  );
  const tabbable = current >= first && current < last ? current : first;
  const goTo = (index: number): void => {
    reveal(index);
    focusRow(index);
  };
  useImperativeHandle(list, () => ({ goTo }));
  const move = (event: KeyboardEvent, from: number): void => {
    const page = Math.max(1, last - first - 12);
    const steps: Readonly<Record<string, number>> = {
      ArrowDown: 1,
      ArrowUp: -1,
      PageDown: page,
      PageUp: -page,
      Home: -rows.length,
      End: rows.length,
    };
    const step = steps[event.key];
    if (step === undefined) return;
    event.preventDefault();
    goTo(Math.min(rows.length - 1, Math.max(0, from + step)));
  };
  return (
    <div
      class="rows"
      ref={box}
      style={{ '--row': `${height}px`, '--band': `${height * (height < HIGH ? 3 : 1)}px` }}
    >
      <CutOff />
      <ul style={{ height: `${rows.length * height}px` }}>
        {rendered.map(([index, member]) => (
          <li
            key={member.name}
            style={{ transform: `translateY(${index * height}px)` }}
            aria-setsize={rows.length}
            aria-posinset={index + 1}
          >
            <Row
              member={member}
              index={index}
              tabbable={index === tabbable}
              move={move}
              onFocus={setFocused}
            />
          </li>
        ))}
      </ul>
      {members.value.length === 1 && <Alone />}
    </div>
  );
}

/** Shows how to add members to a single-node cluster. */
function Alone(): JSX.Element {
  return (
    <p class="nobody">
      To add another host, run there: <code>reeve run -join={members.value[0]?.address}</code>
    </p>
  );
}

/** Shows the maintenance reason. If the reason is truncated, a tooltip shows the full text. */
function Reason({ text }: { text: string }): JSX.Element {
  return (
    <span class="quiet" title={text}>
      {' '}
      {text}
    </span>
  );
}

interface RowProps {
  readonly member: MemberRecord;
  readonly index: number;
  readonly tabbable: boolean;
  readonly move: (event: KeyboardEvent, from: number) => void;
  readonly onFocus: (name: string) => void;
}

function Row({ member, index, tabbable, move, onFocus }: RowProps): JSX.Element {
  const { name, status: state, since, self, rtt_ms: rtt, address, tags } = member;
  const unfit = serviceStatusOf(member);
  const mark = markOf(member);
  const duties = dutiesOf(member);
  const tagsText = tagsTextOf(member);
  return (
    <button
      type="button"
      class={`row ${state} ${mark?.className ?? ''}`}
      data-row={index}
      data-member={name}
      tabIndex={tabbable ? 0 : -1}
      aria-current={selected.value === name}
      onKeyDown={(event) => move(event, index)}
      onFocus={() => onFocus(name)}
      onClick={() => {
        selected.value = selected.value === name ? '' : name;
      }}
    >
      <StatusIcon shape={mark?.shape ?? state} />
      <span class="who">
        <span class="name" title={name}>
          {name}
        </span>
        {(duties.length > 0 || unfit === 'maintenance') && (
          <span class="notes">
            {dutyLabelsOf(duties).map((duty) => (
              <span key={duty} class="chip duty" title={`Owns ${listOf(duties, duties.length)}`}>
                <span class="hidden"> owns duty </span>
                {duty}
              </span>
            ))}
            {unfit === 'maintenance' && <Reason text={tags[MAINT_TAG] ?? ''} />}
          </span>
        )}
      </span>
      <span class="state" title={mark?.title}>
        {state === 'alive' ? <span class="hidden">alive</span> : statusLabelOf(member)}
        {state !== 'alive' && since !== undefined && ` ${briefTimeOf(Date.parse(since), now.value)}`}
        {state === 'alive' && (mark?.label ?? (self ? 'this node' : rtt !== undefined && rttOf(rtt)))}
      </span>
      <span class="address" title={address}>
        {address}
      </span>
      <span class="tag-list" title={tagsText}>
        {tagsText}
      </span>
      <LaneView member={member} />
    </button>
  );
}
