import { expect, it, vi } from 'vitest';
import { notifyOfLeave } from '../../../../src/serf/members/stuck-leaving.ts';
import type { SerfMemberView } from '../../../../src/serf/members/table.ts';
import { leaveCodec } from '../../../../src/serf/messages.ts';
import { bench, facts } from '../../../support/machines/serf-parts.ts';

function setup() {
  const sendUser = vi.fn();
  const { context, wake, deadlines } = bench({ port: { sendUser } });
  const member = { status: 'leaving', statusLTime: 5, facts: facts('b') };
  const members = new Map([['b', member]]);
  notifyOfLeave(0, context, members as unknown as SerfMemberView, 'b');
  wake(0);
  return { sent: sendUser.mock.calls, member, members, wake, deadlines };
}

it('sends a leaving member its leave intent at once, repeats the intent, and then stops', () => {
  const { sent, member, wake, deadlines } = setup();
  expect(sent).toEqual([
    [member.facts.address, leaveCodec.encode({ ltime: 5, node: 'b', prune: false }), 'b'],
  ]);
  for (let now = 0; now < 30_000; now += 1_000) wake(now);
  expect(sent.length).toBeGreaterThan(1);
  expect(deadlines.size).toBe(0);
});

it('does not repeat the intent after the member has refuted it or has been pruned', () => {
  const [refuted, pruned] = [setup(), setup()];
  refuted.member.status = 'alive';
  pruned.members.clear();
  for (const { wake, sent } of [refuted, pruned]) {
    wake(30_000);
    expect(sent).toHaveLength(1);
  }
});
