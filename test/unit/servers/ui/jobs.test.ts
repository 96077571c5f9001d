import { describe, expect, it } from 'vitest';
import { TARGET_STATES, type TargetRecord, type TargetState } from '../../../../src/api/jobs.ts';
import {
  countsOf,
  describeRollout,
  detailsOf,
  durationOf,
  targetsInOrder,
} from '../../../../src/servers/ui/model/jobs.ts';
import { findByWords } from '../../../../src/servers/ui/model/search.ts';

const target = (state: TargetState, more: Partial<TargetRecord> = {}): TargetRecord => ({
  node: 'web1',
  state,
  ...more,
});

describe('the targets of a run', () => {
  it('are counted in every state', () => {
    const counts = Object.fromEntries(TARGET_STATES.map((state) => [state, 1]));
    expect(
      countsOf({ counts })
        .map(([state]) => state)
        .sort(),
    ).toEqual([...TARGET_STATES].sort());
    expect(countsOf({ counts: { succeeded: 3, failed: 1, waiting: 0 } })).toEqual([
      ['failed', 1],
      ['succeeded', 3],
    ]);
  });

  it('are listed with problems first, and active targets keep their order while their states change', () => {
    const states = ['succeeded', 'checking', 'draining', 'waiting', 'refused', 'timed-out'] as const;
    expect(targetsInOrder(states.map((state) => target(state))).map(({ state }) => state)).toEqual([
      'timed-out',
      'refused',
      'checking',
      'draining',
      'waiting',
      'succeeded',
    ]);
  });

  it.each([
    [{ exitCode: 0 }, []],
    [{ exitCode: 2, reason: 'exit status 2' }, ['exit status 2']],
    [{ exitCode: 2, reason: 'web2 stays drained' }, ['exit code 2', 'web2 stays drained']],
    [{ drained: true, round: 2, signer: 'ops' }, ['in maintenance', 'round 2', 'signed by ops']],
  ])('with %j have the details %j', (more, details) => {
    expect(detailsOf(target('failed', more))).toEqual(details);
  });

  it('show the elapsed time only while they are active', () => {
    const startedAt = new Date(0).toISOString();
    const targets = [
      target('running', { startedAt }),
      target('succeeded', { startedAt, durationMs: 140 }),
      target('unknown', { startedAt }),
    ];
    expect(targets.map((each) => durationOf(each, 12_000))).toEqual(['12 s', '140 ms', '']);
  });
});

it('describes the window and the failure budget of a run', () => {
  expect(describeRollout({ batch: 0, drainTimeoutMs: 0 })).toBe('All targets at once');
  expect(describeRollout({ batch: 2, maxFailures: 0, drainTimeoutMs: 0 })).toBe(
    '2 targets at a time, stopping after 1 failure',
  );
});

it('finds the items that contain every word of a search, ignoring case', () => {
  const find = (text: string) => findByWords(text, ['color=Green ops', 'color=blue ops'], (item) => [item]);
  expect([find('').length, find('OPS color=green'), find('green blue')]).toEqual([
    2,
    ['color=Green ops'],
    [],
  ]);
});
