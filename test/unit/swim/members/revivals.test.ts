import { expect, it } from 'vitest';
import { encodePing, MessageType } from '../../../../src/swim/messages/messages.ts';
import { MAX_CONTACTS } from '../../../../src/swim/probe/pings.ts';
import { loneSwim, STILL } from '../../../support/machines/lone-swim.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { membershipBench } from './node.ts';

const B = facts('b', 2);

/** `b` was purged with incarnation 5. */
function setup() {
  const bench = membershipBench();
  const { members, deadlines } = bench.context;
  members.rememberPurged('b', 5);
  const waitForTcp = () => {
    for (const now of [250, 500]) deadlines.take(now)?.(now);
  };
  return { ...bench, waitForTcp };
}

it('accepts a higher incarnation without a ping', () => {
  const { alive, take, takeNotices } = setup();
  alive(B, 6);
  expect([takeNotices(), take('ping')]).toEqual([['joined'], []]);
});

it.each([
  ['partitioned', 5, []],
  ['restarted', 1, [{ node: 'b', from: 'b', incarnation: 5 }]],
])('accepts a %s member when it answers', (_what, incarnation, suspicions) => {
  const { alive, take, takeNotices, answerPings, revivals } = setup();
  alive(B, incarnation);
  expect(takeNotices()).toEqual([]);
  expect(take('suspect')).toMatchObject(suspicions);
  answerPings();
  expect([takeNotices(), revivals.load.size]).toEqual([['joined'], 0]);
});

it.each([
  [true, ['joined']],
  [false, []],
])('ends with the result of a TCP ping after two UDP pings (answered: %s)', (isAnswered, notices) => {
  const { alive, take, takeNotices, tcpPings, waitForTcp, revivals } = setup();
  alive(B, 5);
  alive(B, 5);
  waitForTcp();
  expect([take('ping').length, tcpPings.length]).toEqual([2, 1]);
  tcpPings[0](600, isAnswered);
  expect([takeNotices(), revivals.load.size]).toEqual([notices, 0]);
});

it.each([2, 3])('accepts a return at host %i while a TCP ping to the old address hangs', (host) => {
  const { alive, take, answerPings, waitForTcp, context, revivals } = setup();
  alive(B, 5);
  waitForTcp();
  take('ping');
  alive(facts('b', host), 1, undefined, 600);
  answerPings(600);
  expect([context.members.get('b')?.facts, revivals.load.size]).toEqual([facts('b', host), 0]);
});

it('gets an ack that spends none of the broadcasts of the member', () => {
  const { alive, take } = setup();
  alive(B, 5);
  const member = loneSwim({ ...STILL, name: 'b', newsAtOnce: false });
  member.meet('c');
  member.receive(encodePing({ ...take('ping')[0], sourcePort: 1 }));
  expect(member.takeSent().map(({ message }) => message[0])).toEqual([MessageType.ack]);
});

it('ignores the answer of a member that has left again', () => {
  const { alive, membership, answerPings, takeNotices } = setup();
  alive(B, 5);
  membership.dead(0, { name: 'b', from: 'b', incarnation: 5 });
  answerPings();
  expect(takeNotices()).toEqual([]);
});

it('accepts the returns that exceed its limit', () => {
  const { alive, context, takeNotices } = setup();
  for (let i = 0; i <= MAX_CONTACTS; i += 1) {
    context.members.rememberPurged(`m${i}`, 1);
    alive(facts(`m${i}`, 2), 1);
  }
  expect(takeNotices()).toEqual(['joined']);
});
