import { expect, it } from 'vitest';
import { explain } from '../../../../src/features/why/why.ts';
import { type Fact, Journal } from '../../../../src/runtime/history/journal.ts';

const now = new Date(2026, 11, 22, 14, 0, 0);

/** Explains web1, which is alive with these tags, after these entries about it. */
function why(tags: Record<string, string>, ...facts: readonly Fact[]): string {
  const history = new Journal({ entries: 100, ageMs: 1e10 }, undefined, () => now);
  for (const fact of facts) history.add(fact.type === 'start' ? fact : { ...fact, node: 'web1' });
  const member = {
    name: 'web1',
    status: 'alive',
    address: '10.0.0.1:7946',
    tags: new Map(Object.entries(tags)),
  } as const;
  const { verdict, sentences } = explain({
    node: 'web1',
    self: 'me',
    now,
    members: [member],
    history,
    problems: [],
  });
  return [verdict, ...sentences].join(' ');
}

const DISK = { maint: 'disk' };
const began: Fact = { type: 'update', changed: ['maint'], tags: DISK };
const ended: Fact = { type: 'update', changed: ['maint'], tags: {} };

it.each<[string, readonly Fact[], string]>([
  ['was observed', [began], 'In maintenance since 14:00:00: disk.'],
  [
    'has outlasted a reboot',
    [began, { type: 'leave' }, { type: 'join', tags: DISK }],
    'In maintenance since',
  ],
  ['was found at a start', [began, ended, { ...began, unobserved: true }], 'In maintenance: disk.'],
  [
    'was found at a join',
    [began, ended, { type: 'leave' }, { type: 'join', tags: DISK }],
    'In maintenance: disk.',
  ],
  [
    'is missing from the history of an earlier release',
    [began, ended, { type: 'start' }],
    'In maintenance: disk.',
  ],
])('dates a maintenance only by its observed start, if it %s', (_title, facts, expected) => {
  expect(why(DISK, ...facts)).toContain(expected);
});

it('does not report a suspicion from before the start of this agent', () => {
  expect(why({}, { type: 'suspect', by: 'me' })).toContain('has been suspected');
  expect(why({}, { type: 'suspect', by: 'me' }, { type: 'start' })).not.toContain('suspected');
});

it('counts an absence at a start as flapping only if a peer saw the failure', () => {
  const outages = (failure: Fact): Fact[] => [1, 2, 3].flatMap(() => [failure, { type: 'join' }]);
  const found: Fact = { type: 'failed', unobserved: true };
  expect(why({}, ...outages(found))).not.toContain('flapping');
  expect(why({}, ...outages({ ...found, since: now.toISOString() }))).toContain('flapping');
});

it('does not claim to have seen a former member when it found that the member had left', () => {
  const history = new Journal({ entries: 100, ageMs: 1e10 }, undefined, () => now);
  history.add({ type: 'leave', node: 'web1', unobserved: true });
  const { verdict } = explain({ node: 'web1', self: 'me', now, members: [], history, problems: [] });
  expect(verdict).toBe('web1 is no longer a member: it has left.');
});
