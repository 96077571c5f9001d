import { describe, expect, it, vi } from 'vitest';
import {
  Audiences,
  MAX_AUDIENCE_CHANGES,
} from '../../../../../src/handlers/user-events/results/audiences.ts';
import { carriedOutcomes } from '../../../../../src/handlers/user-events/results/carried-outcomes.ts';
import {
  idOf,
  idText,
  MAX_OUTCOMES,
  Outcomes,
  outcomeOf,
} from '../../../../../src/handlers/user-events/results/outcomes.ts';
import { serveOutcomes } from '../../../../../src/handlers/user-events/results/reply.ts';
import { EventWaits, MAX_WAITS } from '../../../../../src/handlers/user-events/results/waits.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { member, user } from '../../../events/samples.ts';

const handlers = (result) => [{ name: 'h', result, unfiltered: false }];

/** A host whose members are given by name and status. */
function hostWith(statuses: Record<string, string>, replies: Record<string, object> = {}) {
  const members = () =>
    Object.entries(statuses).map(([name, status]) => ({ ...member(name), status, agent: 'reeve' }));
  const sent: string[] = [];
  const history = { statusChanges: 0, journal: { statusOf: () => undefined } };
  const ask = async (name) => ({ uptimeMs: 1e9, ageMs: 1e6, outcome: replies[name] });
  return {
    sent,
    history,
    clock: SYSTEM_CLOCK,
    random: { float: Math.random },
    topics: { requests: () => ({ ask }) },
    cluster: {
      members,
      expectedBack: () => [],
      directory: { member: (name) => members().find((one) => one.name === name) },
      userEventLog: { nextTime: 1 },
      userEvent: (name) => sent.push(name),
      exchanges: 1,
    },
    change(next: Record<string, string>) {
      statuses = next;
      history.statusChanges += 1;
    },
  };
}

describe('outcomes', () => {
  it.each([1, 20])('of %i frequent names evict only their own, and never a running one', (names) => {
    const outcomes = new Outcomes();
    const [migrate, hung] = [user('migrate', 1), user('beat0', 2)];
    outcomes.add(0, migrate, handlers('succeeded'));
    outcomes.add(0, hung, handlers('running'));
    for (let at = 0; at < 2 * MAX_OUTCOMES; at += 1) outcomes.add(0, user(`beat${at % names}`, 3 + at), []);
    expect([migrate, hung].map((event) => outcomeOf(outcomes.get(idOf(event))).result)).toEqual([
      'succeeded',
      'running',
    ]);
    expect(outcomes.all()).toHaveLength(MAX_OUTCOMES + 1);
  });

  it('that were evicted are a final unknown, unlike those that are still to come', () => {
    const outcomes = new Outcomes();
    for (let at = 1; at <= MAX_OUTCOMES + 1; at += 1) outcomes.add(0, user(`e${at}`, at), []);
    const serve = vi.fn();
    const topics = { requests: () => ({ serve }) };
    const cluster = { userEventLog: { receiptOf: () => 'received' } };
    serveOutcomes(
      { clock: SYSTEM_CLOCK, cluster, topics },
      { outcomes, subscribers: () => [{}], buffered: () => [] },
    );
    expect(
      [user('e1', 1), user('e1', 9_000)].map((event) => serve.mock.calls[0][1]('a', idOf(event)).outcome),
    ).toMatchObject([
      { result: 'unknown', final: true },
      { result: 'unknown', final: false },
    ]);
  });

  it.each([
    ['one name', () => 'beat'],
    ['names that have no outcome left', (at) => `e${at}`],
  ])('of %s keep their eviction mark when an older event is evicted later', (_, nameOf) => {
    const outcomes = new Outcomes();
    const times = [50, 7, ...Array.from({ length: MAX_OUTCOMES }, (_, at) => 100 + at)];
    for (const [at, time] of times.entries()) outcomes.add(0, user(nameOf(at), time), []);
    expect([outcomes.evictedUntil(nameOf(0)), outcomes.evictedUntil()]).toEqual([50, 50]);
  });

  it('count as evicted only for their own name, and still do after a restart', () => {
    const [carry, host] = [vi.fn(), hostWith({ a: 'alive' })];
    const before = carriedOutcomes({ ...host, stores: { carry } });
    const { audience } = before.add(0, user('deploy', 1), []);
    host.change({ a: 'failed' });
    for (let at = 0; at < MAX_OUTCOMES; at += 1) before.add(0, user('beat', 10 + at), []);
    const after = carriedOutcomes({ ...host, stores: { carry: carry.mock.calls[0][1] } });
    expect([before.evictedUntil('deploy'), before.evictedUntil('beat'), after.evictedUntil('beat')]).toEqual([
      -1, 10, 10,
    ]);
    expect(after.audiences.at(audience).get('a')).toBe('live');
  });

  it('survive a restart with their audience and their age', () => {
    const clock = (now, hostNow) => ({ now: () => now, hostNow: () => hostNow });
    const carry = vi.fn();
    const host = hostWith({ a: 'alive', b: 'failed' });
    const before = carriedOutcomes({ ...host, clock: clock(100, 1_100), stores: { carry } });
    const event = user('deploy', 5, { payload: Buffer.from('v1') });
    before.add(5_000, event, handlers('failed'));
    host.change({ a: 'alive' });
    const after = carriedOutcomes({
      ...host,
      clock: clock(200, 9_200),
      stores: { carry: () => JSON.parse(JSON.stringify(carry.mock.calls[0][1]())) },
    });
    after.add(0, user('other', 6), []);
    const found = after.get(idOf(event));
    // The second process has started 8 s after the first.
    expect([after.since, found.receivedAt]).toEqual([100 - 8_000, 5_000 - 8_000]);
    expect(outcomeOf(found)).toMatchObject({ result: 'failed', duration_ms: 0 });
    expect(Object.fromEntries(after.audiences.at(found.audience))).toEqual({ a: 'live', b: 'absent' });
  });
});

it('forgets an audience after too many changes', () => {
  const host = hostWith({ a: 'alive' });
  const audiences = new Audiences(host);
  const first = audiences.version();
  host.change(
    Object.fromEntries(Array.from({ length: MAX_AUDIENCE_CHANGES }, (_, at) => [`m${at}`, 'alive'])),
  );
  const second = audiences.version();
  expect([audiences.at(first), audiences.at(second)?.size]).toEqual([undefined, MAX_AUDIENCE_CHANGES]);
});

it('does not count unchanged members against the limit of changes', () => {
  const host = hostWith({ a: 'alive', b: 'alive' });
  const audiences = new Audiences(host);
  const first = audiences.version();
  host.change({ a: 'alive', b: 'failed' });
  expect(audiences.version()).toBe(first + 1);
});

it('counts the members of the time of an earlier event', async () => {
  const ran = { result: 'succeeded', final: true, handlers: handlers('succeeded') };
  const replies = {
    stays: ran,
    catchesUp: ran,
    misses: { result: 'not received', final: false, handlers: [] },
  };
  const absent = { catchesUp: 'failed', misses: 'failed', down: 'failed' };
  const host = hostWith(
    { stays: 'alive', fails: 'alive', pruned: 'alive', gone: 'left', ...absent },
    replies,
  );
  const outcomes = new Outcomes(0, new Audiences(host));
  outcomes.add(SYSTEM_CLOCK.now(), user('deploy', 5), []);
  host.change({
    stays: 'alive',
    fails: 'failed',
    new: 'alive',
    ...absent,
    catchesUp: 'alive',
    misses: 'alive',
  });
  const waits = new EventWaits(host, { outcomes, buffered: () => [] });
  let report = await waits.find({ name: 'deploy', timeoutMs: 60_000 });
  while (!report.finished) report = await waits.results(report.id);
  expect(Object.fromEntries(report.members.map(({ name, result }) => [name, result]))).toEqual({
    stays: 'succeeded',
    fails: 'unknown',
    pruned: 'unknown',
    catchesUp: 'succeeded',
    misses: 'absent',
    down: 'absent',
  });
});

it('does not take an empty name, as from an unset variable, for any event', async () => {
  const host = hostWith({});
  const outcomes = new Outcomes(0, new Audiences(host));
  const id = idText(idOf(outcomes.add(0, user('deploy', 5), []).event));
  const waits = new EventWaits(host, { outcomes, buffered: () => [] });
  await expect(waits.find({ name: '', timeoutMs: 1 })).rejects.toThrow('no such event');
  expect(await waits.find({ name: '', id, timeoutMs: 1 })).toMatchObject({ name: 'deploy' });
  waits.stop();
});

it.each([
  ['all others are absent', { a: 'alive', b: 'failed' }, [], false, false],
  ['all others are absent, but this host has a handler', { a: 'alive', b: 'failed' }, [{}], false, true],
  ['another member is live', { a: 'alive', b: 'failed', c: 'alive' }, [], false, true],
  ['the others have left for good', { a: 'alive', b: 'left' }, [], false, true],
  ['the peers are set aside', { a: 'alive' }, [{}], true, false],
])('decides whether a wait sends its event if %s', (_, statuses, subscribers, isSetAside, isSent) => {
  const host = hostWith(statuses);
  const waits = new EventWaits(
    { ...host, hasPeersSetAside: () => isSetAside },
    { subscribers: () => subscribers },
  );
  const send = () => waits.send({ name: 'deploy', coalesce: false, timeoutMs: 1 });
  if (isSent) send();
  else expect(send).toThrow('nothing was sent');
  waits.stop();
  expect(host.sent).toEqual(isSent ? ['deploy'] : []);
});

it("limits the waits of unprivileged clients separately from root's, until one ends", async () => {
  const host = hostWith({ a: 'alive', b: 'alive' });
  const outcomes = new Outcomes(0, new Audiences(host));
  outcomes.add(0, user('deploy', 5), []);
  const waits = new EventWaits(host, { outcomes, buffered: () => [] });
  const request = { name: 'deploy', coalesce: false, timeoutMs: 1 };
  const send = () => waits.send(request, undefined, true);
  let report = send();
  for (let i = 1; i < MAX_WAITS; i += 1) await waits.find(request, undefined, true);
  expect(send).toThrow('already waiting');
  await expect(waits.find(request, undefined, true)).rejects.toThrow('already waiting');
  expect(() => waits.send(request)).not.toThrow();
  expect(await waits.find(request)).toMatchObject({ name: 'deploy' });
  while (!report.finished) report = await waits.results(report.id);
  expect(send).not.toThrow();
  waits.stop();
});
