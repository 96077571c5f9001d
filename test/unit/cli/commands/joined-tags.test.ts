import { expect, it, vi } from 'vitest';
import { run } from '../fake-context.ts';

vi.mock('../../../../src/setup/set-up.ts');
vi.mock('../../../../src/setup/join/join-cluster.ts');

const TERMINAL = { screen: { showsErrors: true } };

async function setTag(word: string, world: object) {
  const updateTags = vi.fn(async () => undefined);
  const client = { updateTags, call: async () => ({ hasFile: true }) };
  const { code, stderr } = await run(['tags', '-set', word], { ...world, client });
  return { code, stderr, tags: updateTags.mock.calls[0][0] };
}

it('keeps the value of a tag that looks like two, and shows the two flags', async () => {
  expect(await setTag('role=web,dc=fra', TERMINAL)).toEqual({
    code: 0,
    stderr: expect.stringMatching(/one tag.*\n.*: -set role=web -set dc=fra\n$/),
    tags: new Map([['role', 'web,dc=fra']]),
  });
});

it.each([
  ['roles=web,db', TERMINAL],
  ['role=web,dc=fra', {}],
  ['role=web,dc=fra', { ...TERMINAL, program: 'serf' }],
])('does not warn about %s for %j', async (word, world) => {
  expect(await setTag(word, world)).toMatchObject({ code: 0, stderr: '' });
});

it.each([[['join', '-token-file', 'token']], [['init']]])('also warns in %j', async (words) => {
  const { stderr } = await run([...words, '-tag', 'role=web,dc=fra'], TERMINAL);
  expect(stderr).toContain('-tag role=web -tag dc=fra');
});
