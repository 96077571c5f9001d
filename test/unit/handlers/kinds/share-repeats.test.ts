import { expect, it } from 'vitest';
import { ShareRepeats } from '../../../../src/handlers/kinds/share-repeats.ts';
import { JoinRemovalOrder } from '../../../../src/handlers/member-events/join-removal-order.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { plainOutcome } from '../../../../src/system/scripts/outcome.ts';
import { member } from '../../events/samples.ts';
import { fakeView } from '../member-events/ledger/fake-view.ts';

const HUNG = { ...plainOutcome(false, 'not started'), hungShare: 'the share does not answer' };
const JOB = { event: { type: 'member-failed', members: [member('a'), member('b')] }, cause: 'event' };
const { signal } = new AbortController();

function afterHang(...types: string[]) {
  const context = { clock: SYSTEM_CLOCK, view: fakeView(), log() {} };
  const repeats = new ShareRepeats(
    { spec: { name: 'h', filters: types.map((type) => ({ type })) } },
    context,
  );
  expect(repeats.repeats(JOB, HUNG)).toBe(true);
  return { repeats, context, revive: (name: string) => context.view.table.set(name, member(name)) };
}

it('names the share until it answers', async () => {
  const { repeats } = afterHang('member-failed');
  expect(repeats.hang).toBe(HUNG.hungShare);
  await repeats.gate(JOB, undefined).onAnswer(false, signal);
  expect(repeats.hang).toBeUndefined();
});

it('spares the members that have returned, until the handler has caught up', async () => {
  const { repeats, revive } = afterHang('member-failed');
  revive('a');
  expect(await repeats.gate(JOB, undefined).onAnswer(false, signal)).toContain('returned');
  expect(repeats.withoutReturned(JOB).event.members).toEqual([member('b')]);
  revive('b');
  expect(repeats.withoutReturned(JOB)).toBeUndefined();
  repeats.caughtUp();
  expect(repeats.withoutReturned(JOB)).toBe(JOB);
});

it('gives a removal script the failure of a member that has returned', () => {
  const { repeats, revive } = afterHang('member-failed', 'member-leave');
  revive('a');
  expect(repeats.withoutReturned(JOB)).toBe(JOB);
});

it('lets a join script run during the hang, and waits for it when the share answers', async () => {
  const { repeats, context } = afterHang('member-failed', 'member-leave');
  const order = new JoinRemovalOrder(context);
  const gate = repeats.gate(JOB, order.take('remove', new Set(['member-leave'])));
  gate.onWait();
  const join = order.take('add', new Set(['member-join']));
  const answered = gate.onAnswer(false, signal);
  expect([
    join.ready,
    await Promise.race([answered, new Promise((go) => setImmediate(go, 'waits'))]),
  ]).toEqual([undefined, 'waits']);
  join.end();
  expect(await answered).toBeUndefined();
});
