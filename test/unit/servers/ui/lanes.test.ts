import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import type { HistoryEntry } from '../../../../src/api/history.ts';
import type { MemberStatus } from '../../../../src/events/event.ts';
import {
  cutOff,
  failedOverTime,
  type Lane,
  laneOf,
  lanesWithHistory,
  memberHistoriesOf,
} from '../../../../src/servers/ui/model/lanes.ts';

/** Entries about `db2`, written as `minute type`. A third word marks an unobserved entry, and may give its true time. */
function entries(...lines: readonly string[]): HistoryEntry[] {
  return lines.map((line, index) => {
    const [minute, type, earlier] = line.split(' ');
    const isOwn = /^(start|stop|network)/.test(type);
    const at = new Date(Number(minute)).toISOString();
    const since = Number(earlier) > 0 ? new Date(Number(earlier)).toISOString() : undefined;
    const about = { node: 'db2', ...(earlier && { unobserved: true }), ...(since && { since }) };
    return {
      id: index + 1,
      at,
      type: type as HistoryEntry['type'],
      ...(isOwn ? since && { downSince: since } : about),
    };
  });
}

function member(status: MemberStatus, since?: number, self = false): MemberRecord {
  const base = { name: 'db2', address: '10.0.0.2', port: 7946, status, tags: {}, agent: '', self };
  return since === undefined ? base : { ...base, since: new Date(since).toISOString() };
}

const STRETCH = { from: 100, to: 200 };

/** `alive 100-150, failed 150-200 | failed@150`. */
function drawn({ spans, marks }: Lane): string {
  const bars = spans.map(({ state, from, to }) => `${state} ${from}-${to}`).join(', ');
  return marks.length === 0 ? bars : `${bars} | ${marks.map(({ type, at }) => `${type}@${at}`).join(' ')}`;
}

describe('the lane of a member', () => {
  it.each([
    ['nothing happened', [], member('alive', 20), 'alive 100-200'],
    ['it is new here and the agent remembers nothing', [], member('alive', 160), 'alive 160-200'],
    ['it failed', ['150 failed'], member('failed'), 'alive 100-150, failed 150-200 | failed@150'],
    [
      'it failed and came back',
      ['120 suspect', '130 failed', '160 join'],
      member('alive'),
      'alive 100-120, suspect 120-130, failed 130-160, alive 160-200 | failed@130 returned@160',
    ],
    [
      'it objected to a suspicion',
      ['120 suspect', '125 refute'],
      member('alive'),
      'alive 100-120, suspect 120-125, alive 125-200',
    ],
    [
      'it was forgotten and came anew',
      ['10 join', '110 failed', '130 reap', '150 join'],
      member('alive'),
      'alive 100-110, failed 110-130, alive 150-200 | failed@110 joined@150',
    ],
    ['it joined', ['130 join'], member('alive'), 'alive 130-200 | joined@130'],
    ['it left', ['110 leave'], member('left', 110), 'alive 100-110, left 110-200 | left@110'],
    ['all happened before', ['10 join', '20 failed', '30 join'], member('alive'), 'alive 100-200'],
    ['it failed before, and stays so', ['10 join', '20 failed'], member('failed'), 'failed 100-200'],
    [
      'the agent was away: nobody knows what was then, and who is found again is no news',
      ['10 start', '20 join', '130 stop', '150 start'],
      member('alive'),
      'alive 100-130, alive 150-200',
    ],
    [
      'it returned while the agent was away',
      ['10 start', '20 join', '110 failed', '130 stop', '150 start', '155 join ?'],
      member('alive'),
      'alive 100-110, failed 110-130, alive 150-200 | failed@110',
    ],
    [
      'it returned after the agent was back',
      ['10 start', '20 join', '110 failed', '130 stop', '150 start', '155 join'],
      member('alive'),
      'alive 100-110, failed 110-130, failed 150-155, alive 155-200 | failed@110 returned@155',
    ],
    [
      'the agent was killed',
      ['10 start', '20 join', '150 start 130'],
      member('alive'),
      'alive 100-130, alive 150-200',
    ],
    [
      'an earlier release was killed',
      ['10 start', '120 join', '125 update', '150 start'],
      member('alive'),
      'alive 120-125, alive 150-200 | joined@120 updated@125',
    ],
    [
      'it was suspected when the agent stopped',
      ['10 join', '120 suspect', '130 stop', '150 start'],
      member('alive'),
      'alive 100-120, suspect 120-130, alive 150-200',
    ],
    [
      'it failed during a stop, and returned',
      ['10 join', '130 stop', '150 start', '155 failed 140', '170 join'],
      member('alive'),
      'alive 100-130, failed 140-170, alive 170-200 | failed@140 returned@170',
    ],
    [
      'it failed at an unknown time, and was removed later',
      ['10 join', '130 stop', '150 start', '155 failed ?', '170 leave ?'],
      member('left'),
      'alive 100-130, failed 150-170, left 170-200 | failed@150 left@170',
    ],
    [
      'its status is newer than the history',
      ['10 join'],
      member('failed', 170),
      'alive 100-170, failed 170-200',
    ],
  ])('when %s', (_title, lines, who, expected) => {
    expect(drawn(laneOf(memberHistoriesOf(entries(...lines)), who, STRETCH))).toBe(expected);
  });

  it('of the agent itself begins with its start', () => {
    const chronicle = memberHistoriesOf(entries('120 start', '150 stop', '160 start'));
    expect(drawn(laneOf(chronicle, member('alive', 160, true), STRETCH))).toBe(
      'alive 120-150, alive 160-200',
    );
  });
});

describe('the time in which this node was cut off', () => {
  it.each([
    [['120 network', '140 network-ok'], '120-140'],
    [['20 network', '140 network-ok', '180 network'], '100-140 180-200'],
    [['20 network', '40 network-ok'], ''],
    [['120 network', '125 network', '130 start'], '120-130'],
  ])('%j is %j', (lines, expected) => {
    const found = cutOff(entries(...lines), STRETCH).map(({ from, to }) => `${from}-${to}`);
    expect(found.join(' ')).toBe(expected);
  });
});

describe('failures over time', () => {
  it('are counted once for each member and part', () => {
    const failed = (from: number, to: number) => ({ from, to, state: 'failed' as const });
    const lanes: Lane[] = [
      { spans: [failed(100, 130)], marks: [] },
      { spans: [failed(121, 122), failed(125, 126), failed(170, 200)], marks: [] },
    ];
    expect(failedOverTime(lanes, STRETCH, 10)).toEqual([1, 1, 2, 0, 0, 0, 0, 1, 1, 1]);
  });

  it('do not add up in one part unless they overlap, and include a member that was removed', () => {
    const lanes = lanesWithHistory(memberHistoriesOf(entries('101 failed', '104 reap')), [], STRETCH);
    expect(failedOverTime(lanes, STRETCH, 2)).toEqual([1, 0]);
    const next: Lane = { spans: [{ from: 104, to: 108, state: 'failed' }], marks: [] };
    expect(failedOverTime([...lanes, next], STRETCH, 2)).toEqual([1, 0]);
  });
});
