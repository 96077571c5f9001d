import { describe, expect, it } from 'vitest';
import type { DutyState } from '../../../../src/features/duties/core/duties.ts';
import { openDutyStore } from '../../../../src/features/duties/state.ts';
import type { RestartState } from '../../../../src/system/platform/stores.ts';
import { virtualHost } from '../../../support/platform.ts';

const STATE: DutyState = {
  held: new Map([['vip', 500]]),
  seen: [['a', 5, '10.0.0.1 7946', false, ['vip']]],
  leases: new Map([['vip', { claim: 7, heldForMs: 9_000 }]]),
};

function rig() {
  const host = virtualHost();
  const open = (wall: number, hostNow = 0, inherited?: RestartState) => {
    const { stores } = host.spawn(inherited && { inherited });
    return { stores, ...openDutyStore(stores, { wall: () => wall, hostNow: () => hostNow }, () => STATE) };
  };
  return { host, open };
}

describe('the duty state file', () => {
  it('adds the elapsed time to each age, and keeps the claim of a lease but not its remaining time', async () => {
    const { host, open } = rig();
    await host.finish(open(10_000).save());
    expect(open(11_000).initial).toEqual({
      held: STATE.held,
      seen: [['a', 1_005, '10.0.0.1 7946', false, ['vip']]],
      leases: new Map([['vip', { claim: 7 }]]),
    });
    expect(open(0).initial?.seen).toEqual(STATE.seen);
  });

  it.each(['', 'null', '[]', '{"at":1}', '{"at":1,"held":null,"seen":[]}'])(
    'is ignored when it contains %j',
    (text) => {
      const { host, open } = rig();
      host.disk.replace(new Map([['duties.json', Buffer.from(text)]]));
      expect(open(0).initial).toBeUndefined();
    },
  );

  it('skips invalid entries', () => {
    const { host, open } = rig();
    const text = '{"at":1,"held":{"a":-1,"b":"x","c":3},"seen":[["d",1],["e"],7]}';
    host.disk.replace(new Map([['duties.json', Buffer.from(text)]]));
    expect(open(1).initial).toEqual({
      held: new Map([['c', 3]]),
      seen: [['d', 1]],
    });
  });
});

describe('a lease in the restart state', () => {
  it('is shortened by the time that the restart took, even if only the wall clock counted that time', () => {
    const { open } = rig();
    const { initial } = open(4_000, 0, open(0).stores.restartState());
    expect(initial?.leases?.get('vip')).toEqual({ claim: 7, heldForMs: 5_000 });
  });

  it('has no remaining time after the monotonic clock has started again', () => {
    const { open } = rig();
    const { initial } = open(0, 0, open(0, 60_000).stores.restartState());
    expect(initial?.leases?.get('vip')).toEqual({ claim: 7 });
  });
});
