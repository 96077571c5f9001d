import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { AbsenceEvidence } from '../../../../src/events/absence.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { GRACE_MS, MissedDepartures } from '../../../../src/runtime/history/missed-departures.ts';
import { HistoryRecorder } from '../../../../src/runtime/history/recorder.ts';
import { member } from '../../../support/member.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** An agent whose history ends with the join of db1, which it has not seen since its start. */
function rig() {
  const values = { state_dir: '', history_size: 100, history_age: 1e10 };
  const history = new HistoryRecorder({
    nodeName: 'me',
    values,
    now: () => new Date(),
    warn: () => undefined,
  });
  history.finding({ type: 'join', member: member('db1') });
  const after = history.journal.last;
  const view = {
    expected: [member('db1', { status: 'failed' })],
    listed: undefined as MemberInfo | undefined,
    since: new Date().toISOString(),
    evidence: {
      hasLeft: false,
      isConfirmed: false,
      isExpected: true,
    } satisfies AbsenceEvidence as AbsenceEvidence,
  };
  let notify = (): void => undefined;
  new MissedDepartures({
    history,
    clock: {
      after(ms, action) {
        const timer = setTimeout(action, ms);
        return () => clearTimeout(timer);
      },
    },
    services: {
      onChange(listener) {
        notify = listener;
        return () => undefined;
      },
    },
    cluster: {
      expectedBack: () => view.expected,
      absentSince: () => view.since,
      directory: { member: () => view.listed },
      roster: { evidenceOf: () => view.evidence },
    },
  });
  return {
    change(changes: Partial<typeof view>, ms = 500): void {
      Object.assign(view, changes);
      notify();
      vi.advanceTimersByTime(ms);
    },
    entries: () => history.journal.entries({ after }).map(({ type, since }) => [type, since]),
  };
}

const CONFIRMED = { hasLeft: false, isConfirmed: true, isExpected: true };
const EARLIER = '2020-01-01T00:00:00.000Z';

it('records nothing for a member that is found soon after the start', () => {
  const { change, entries } = rig();
  change({});
  change({ expected: [], listed: member('db1'), evidence: CONFIRMED }, GRACE_MS);
  expect(entries()).toEqual([]);
});

it('records an unconfirmed absence once, after the grace period and without a time', () => {
  const { change, entries } = rig();
  change({}, GRACE_MS);
  change({ evidence: CONFIRMED });
  expect(entries()).toEqual([['failed', undefined]]);
});

it.each([
  ['failed', 'failed'],
  ['left', 'leave'],
] as const)('records at once, with its time, that a peer lists the member as %s', (status, type) => {
  const { change, entries } = rig();
  change({ expected: [member('db1', { status })], since: EARLIER, evidence: CONFIRMED });
  expect(entries()).toEqual([[type, EARLIER]]);
});

it.each([
  [true, 'leave'],
  [false, 'reap'],
])(
  'records a member that is not expected back only when that is confirmed (has left: %s)',
  (hasLeft, type) => {
    const { change, entries } = rig();
    change({ expected: [] }, GRACE_MS);
    expect(entries()).toEqual([]);
    change({ evidence: { hasLeft, isConfirmed: true, isExpected: false } });
    change({});
    expect(entries()).toEqual([[type, undefined]]);
  },
);
