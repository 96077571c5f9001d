import { expect, it } from 'vitest';
import type { HealthProblem } from '../../../../src/api/health.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import { ephemeralTags } from '../../../../src/events/ephemeral.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { HealthSurvey } from '../../../../src/features/health/survey.ts';
import { buildInstances, NO_SERVICES } from '../../../../src/runtime/catalog/instances.ts';
import { member } from '../../cli/fake-context.ts';

const DISK: HealthProblem = { what: 'state', severity: 'warning', text: 'disk full', next: 'free space' };
const DOWN: HealthProblem = { ...DISK, severity: 'critical', text: 'down' };
const reeve = (name: string, more: Partial<MemberInfo> = {}) => member(name, { agent: 'reeve', ...more });

/** A reply is a list of problems or an error code. A member without a reply times out. */
function rig(peers: MemberInfo[], replies: Record<string, HealthProblem[] | string>) {
  const state = { now: 0, asked: [] as string[], waits: [] as number[], expected: [] as MemberInfo[] };
  const ask = async (name: string, _topic: string, _body: object, { timeoutMs }: { timeoutMs: number }) => {
    state.waits.push(timeoutMs);
    state.asked.push(name);
    const reply = await Promise.resolve(replies[name] ?? 'ERR_DIRECT_TIMEOUT');
    if (typeof reply === 'string') throw new CodedError(reply, 'no answer');
    return { problems: reply, absent: [{ node: 'db', name: 'postgres' }], jobs: [] };
  };
  const host = {
    clock: { now: () => state.now },
    topics: { requests: () => ({ ask: ask as never, serve: () => {} }) },
    cluster: {
      localMember: () => reeve('lb'),
      members: () => [reeve('lb'), ...peers],
      expectedBack: () => state.expected,
      leftAt: () => 0,
    },
    services: {
      names: () => [],
      instances: () => [],
      instancesOf: (one: MemberInfo) => buildInstances(one, NO_SERVICES),
    },
    rttMs: (name: string) => ({ far: 300, near: 0 })[name],
  };
  return { state, survey: new HealthSurvey(host, async () => [DISK]) };
}

it('merges identical problems, and lists the worst first', async () => {
  const { survey } = rig([reeve('b'), reeve('a')], { a: [DISK], b: [DISK, DOWN] });
  expect((await survey.report()).problems).toEqual([
    { ...DOWN, members: ['b'] },
    { ...DISK, members: ['lb', 'a', 'b'] },
  ]);
});

it('warns about silent members, but not about ephemeral hosts, Serf or library programs', async () => {
  const peers = [
    reeve('mute'),
    reeve('spot', { tags: ephemeralTags(true) }),
    reeve('app'),
    member('serf'),
    reeve('dead', { status: 'failed' }),
  ];
  const { survey, state } = rig(peers, { app: 'ERR_DIRECT_TOPIC' });
  expect(await survey.report()).toMatchObject({
    problems: [{ text: '1 member did not answer, and may have problems: mute' }, DISK],
    silent: ['mute', 'spot'],
    not_asked: ['app', 'serf'],
  });
  expect(state.asked).toEqual(['app', 'mute', 'spot']);
});

it('asks only the wanted member, and shares its answer for three seconds', async () => {
  const { survey, state } = rig([reeve('a'), reeve('b')], { a: [DOWN], b: [] });
  const wanted = [reeve('a'), reeve('a'), reeve('lb'), member('serf')];
  expect(await Promise.all(wanted.map((one) => survey.answerOf(one)))).toEqual([
    [DOWN],
    [DOWN],
    [DISK],
    'unsupported',
  ]);
  expect(state.asked).toEqual(['a']);
  await survey.report();
  state.now = 3_000;
  await survey.answerOf(reeve('a'));
  expect(state.asked).toEqual(['a', 'b', 'a']);
});

it('asks a member once in three seconds, however many clients there are', async () => {
  const { survey, state } = rig([reeve('a')], { a: [] });
  await Promise.all([survey.report(), survey.report()]);
  state.now = 2_999;
  await survey.report();
  expect(state.asked).toEqual(['a']);
  state.now = 3_000;
  await survey.report();
  expect(state.asked).toEqual(['a', 'a']);
});

it('blames only the members that it has asked in time, and asks the others next', async () => {
  const { survey, state } = rig(
    Array.from({ length: 500 }, (_, at) => reeve(`m${at}`)),
    {},
  );
  for (let round = 1; round <= 3; round += 1) {
    const report = survey.report();
    state.now += 7_000;
    const { silent, skipped, problems } = await report;
    expect(silent).toEqual(state.asked.slice(-32));
    expect(skipped).toHaveLength(468);
    expect(problems.at(-1)?.text).toContain('incomplete');
    expect(new Set(state.asked).size).toBe(32 * round);
    state.now += 60_000;
  }
});

it('waits longer for a distant member, and as long for one whose distance is unknown', async () => {
  const { survey, state } = rig([reeve('far'), reeve('near'), reeve('new')], {});
  await survey.report();
  expect(state.waits).toEqual([5_400, 1_800, 5_400]);
});

it('names the services of absent members, also from a peer, and a stop that outlasts a reboot', async () => {
  const { survey, state } = rig([reeve('a')], { a: [] });
  state.expected = [
    reeve('db', { status: 'left' }),
    reeve('mq', { status: 'failed', tags: new Map([['role', 'queue']]) }),
  ];
  expect((await survey.report()).absent).toEqual([
    { name: 'db', services: ['postgres'], overdue: false },
    // The service list has the instances of a failed member, so `status` must not count them again.
    { name: 'mq', services: [], overdue: false },
  ]);
  state.now = 601_000;
  expect((await survey.report()).absent).toMatchObject([{ overdue: true }, { overdue: false }]);
});

it('escapes and limits an answer, and keeps its worst problem', async () => {
  const flood = Array.from({ length: 99 }, (_, at) => ({ ...DISK, text: `${at}\n${'x'.repeat(9_000)}` }));
  const { problems } = await rig([reeve('a')], { a: [...flood, DOWN] }).survey.report();
  expect(problems[0]).toMatchObject(DOWN);
  expect(problems[2]?.text).toMatch(/^0\\x0ax{594}…$/);
  expect(problems.at(-1)?.text).toBe('68 more problems omitted');
});

it('asks a member again at once after a repair has expired its answer', async () => {
  const replies = { a: [DOWN], b: [] };
  const { survey, state } = rig([reeve('a'), reeve('b')], replies);
  await survey.report();
  replies.a = [];
  survey.expire('a');
  expect((await survey.report()).problems).toEqual([{ ...DISK, members: ['lb'] }]);
  expect(state.asked).toEqual(['a', 'b', 'a']);
});

it('keeps the servers that another member cannot use', async () => {
  const unusable = { ...DISK, servers: ['web1', 'web2'] };
  const { problems } = await rig([reeve('a')], { a: [unusable] }).survey.report();
  expect(problems).toContainEqual({ ...unusable, members: ['a'] });
});

it('also waits by distance for the answer of a single member', async () => {
  const peers = ['near', 'far', 'new'].map((name) => reeve(name));
  const { survey, state } = rig(peers, {});
  for (const peer of peers) await survey.answerOf(peer);
  const [near, far, unknown] = state.waits;
  expect([near < far, unknown]).toEqual([true, far]);
});
