import { describe, expect, it } from 'vitest';
import type { SettingsSource } from '../../../src/api/settings.ts';
import type { UpdateScheduler } from '../../../src/view-policy/update-scheduler.ts';
import { facts, scheduler } from './samples.ts';

const COLOR = { keys: ['color'], isRequired: true };

function source(values: Record<string, string>, isAwaited = false): SettingsSource {
  return { values: new Map(Object.entries(values)), isAwaited: () => isAwaited, onChange: () => () => {} };
}

/** Performs the action that is due. Returns its members and settings as text, or undefined if no action is due. */
function act(subject: UpdateScheduler, now: number, members: string, settings: SettingsSource, ok = true) {
  subject.observe(now, facts(members, { settings }));
  const action = subject.tick(now);
  if (action === undefined) return undefined;
  subject.settled(now, ok);
  const { view } = action;
  return [
    ...view.members.map(({ name }) => name),
    ...[...(view.settings ?? [])].map((s) => s.join('=')),
  ].join(' ');
}

describe('a scheduler with cluster settings', () => {
  const blue = source({ color: 'blue' });
  const green = source({ color: 'green' });

  it('acts when a selected key changes or is deleted, and ignores other keys', () => {
    const subject = scheduler({ settings: COLOR });
    expect(act(subject, 0, 'a', blue)).toBe('a color=blue');
    expect(act(subject, 1, 'a', source({ color: 'blue', other: '1' }))).toBeUndefined();
    expect(act(subject, 2, 'a', green)).toBe('a color=green');
    expect(act(subject, 3, 'a', source({}))).toBe('a');
  });

  it('does not act on a value that is changed back before the action is due', () => {
    const subject = scheduler({ settings: COLOR, wait: { minMs: 100, maxMs: 300 } });
    act(subject, 0, 'a', blue);
    expect(act(subject, 10, 'a', green)).toBeUndefined();
    expect(act(subject, 20, 'a', blue)).toBeUndefined();
    expect(act(subject, 1_000, 'a', blue)).toBeUndefined();
  });

  it('delays the first action until the settings have arrived', () => {
    const subject = scheduler({ settings: COLOR });
    expect(act(subject, 0, 'a', source({}, true))).toBeUndefined();
    expect(subject.status.holds).toEqual([{ guard: 'settle', text: 'waiting for the cluster settings' }]);
    expect(subject.settings.isOutdated(COLOR)).toBe(true);
    expect(act(subject, 1, 'a', blue)).toBe('a color=blue');
    expect(subject.settings.isOutdated(COLOR)).toBe(false);
  });

  it('does not wait for settings if it selects no key', () => {
    const subject = scheduler({ settings: { keys: [], isRequired: true } });
    expect(act(subject, 0, 'a', source({ color: 'blue' }, true))).toBe('a');
  });

  it('applies a changed setting during a hold, with the members of the last action', () => {
    const subject = scheduler({ settings: COLOR }, { maxRemoved: { count: 1 } });
    act(subject, 0, 'a b c', blue);
    expect(act(subject, 1, 'a -b -c', blue)).toBeUndefined();
    expect(act(subject, 2, 'a -b -c', green)).toBe('a b c color=green');
    expect(act(subject, 3, 'a -b -c', green)).toBeUndefined();
    expect(subject.status).toMatchObject({ state: 'held', kept: ['b', 'c'] });
    expect(subject.approve()).toBe(true);
    expect(act(subject, 4, 'a -b -c', green)).toBe('a color=green');
  });

  it('retries a failed change of a setting during a hold only after the backoff', () => {
    const subject = scheduler({ settings: COLOR, retry: { firstMs: 500, maxMs: 500 } }, { minMembers: 2 });
    act(subject, 0, 'a b', blue);
    expect(act(subject, 1, 'a -b', green, false)).toBe('a b color=green');
    expect(act(subject, 2, 'a -b', green)).toBeUndefined();
    expect(act(subject, 501, 'a -b', green)).toBe('a b color=green');
    expect(act(subject, 5_000, 'a -b', green)).toBeUndefined();
  });
});
