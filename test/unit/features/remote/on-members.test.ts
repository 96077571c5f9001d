import { expect, it } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import { ephemeralTags } from '../../../../src/events/ephemeral.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { onMembers } from '../../../../src/features/remote/on-members.ts';
import { member } from '../../../support/member.ts';

const CALL = { operation: 'handler-dismiss', request: '{"event":"flush"}', nodes: [], tags: [] };
const DONE = { reply: { handlers: [] } };
const reeve = (name: string, more: Partial<MemberInfo> = {}) => member(name, { agent: 'reeve', ...more });

/** `answer` returns a target's answer, or the code of the direct channel's error. */
function rig(
  members: MemberInfo[],
  answer: (name: string, topic: string) => object | string,
  expected: MemberInfo[] = [],
) {
  const state = { now: 0, open: 0, mostOpen: 0, asked: [] as string[], changed: [] as string[] };
  const ask = async (name: string, topic: string) => {
    state.asked.push(name);
    state.mostOpen = Math.max(state.mostOpen, ++state.open);
    const result = await Promise.resolve().then(() => answer(name, topic));
    state.open -= 1;
    if (typeof result === 'string') throw new CodedError(result, 'no answer');
    return result;
  };
  const host = {
    clock: { now: () => state.now },
    topics: { requests: () => ({ ask }) },
    cluster: { members: () => members, expectedBack: () => expected },
    onChanged: (name: string) => state.changed.push(name),
  };
  return { state, call: (more: object = {}) => onMembers(host as never, { ...CALL, ...more }) };
}

it('says why each member has not answered, and omits the members that are gone', async () => {
  const stopped = reeve('stopped', { status: 'left' });
  const members = [
    ...['answered', 'error', 'library', 'old', 'silent', 'unreachable'].map((name) => reeve(name)),
    ...[reeve('failed', { status: 'failed' }), member('serf'), stopped],
    ...[reeve('gone', { status: 'left' }), reeve('spot', { status: 'failed', tags: ephemeralTags(true) })],
  ];
  const outcomes: Record<string, object | string> = {
    answered: DONE,
    error: { reply: 'nonsense' },
    silent: 'ERR_DIRECT_TIMEOUT',
    unreachable: 'ERR_DIRECT_UNREACHABLE',
  };
  const answer = (name: string, topic: string) =>
    outcomes[name] ?? (name === 'old' && topic === 'health' ? {} : 'ERR_DIRECT_TOPIC');
  const { answers } = await rig(members, answer, [stopped]).call();
  expect(answers).toHaveLength(9);
  expect(answers.map(({ state }) => state)).toEqual(answers.map(({ node }) => node));
});

it('reports the members that a request may have changed, and none after a read', async () => {
  const { call, state } = rig([reeve('a'), reeve('b')], () => DONE);
  await call({ operation: 'inventory', request: '{}' });
  await call({ nodes: ['b'] });
  expect(state.changed).toEqual(['b']);
});

it.each([{ nodes: ['a', 'typo'] }, { tags: ['role=db'] }, { tags: ['role'] }, { operation: 'restart' }])(
  'asks no member after %j',
  async (filters) => {
    const { call, state } = rig([reeve('a')], () => DONE);
    await expect(call(filters)).rejects.toThrow(CodedError);
    expect(state.asked).toEqual([]);
  },
);

it.each([
  ['slow', 1_000, DONE],
  ['large', 0, { reply: { handlers: ['x'.repeat(200_000)] } }],
])(
  'asks each member once, 16 at a time, in several calls if the answers are %s',
  async (_title, ms, reply) => {
    const members = Array.from({ length: 100 }, (_, at) => reeve(`n${at}`));
    const { call, state } = rig(members, () => {
      state.now += ms;
      return reply;
    });
    let { remaining } = await call();
    expect(remaining.length).toBeGreaterThan(0);
    while (remaining.length > 0) ({ remaining } = await call({ remaining }));
    expect(state.asked.toSorted()).toEqual(members.map(({ name }) => name).sort());
    expect(state.mostOpen).toBe(16);
  },
);

it("replaces a peer's lone surrogates, which the CLI would print as ESC", async () => {
  const { answers } = await rig([reeve('a')], () => ({ code: 'ERR_RELOAD', text: '\ud9ff[2J' })).call();
  expect(answers[0]?.text).toBe('\ufffd[2J');
});
