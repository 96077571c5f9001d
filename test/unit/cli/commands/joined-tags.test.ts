import { expect, it, vi } from 'vitest';
import { run } from '../fake-context.ts';

vi.mock('../../../../src/setup/set-up.ts');
vi.mock('../../../../src/setup/join/join-cluster.ts');

const TERMINAL = { screen: { showsErrors: true } };

async function setTag(word: string, world: object) {
  const updateTags = vi.fn(async () => undefined);
  const client = { updateTags, call: async () => ({ hasFile: true }) };
  const { code, stderr } = await run(['tags', '-set', word], { ...world, client });
  return { code, stderr, tags: updateTags.mock.calls[0]?.[0] };
}

it.each(['role=web,dc=fra', 'role=web, dc=fra'])('refuses %s, and shows the two flags', async (word) => {
  expect(await setTag(word, {})).toEqual({
    code: 1,
    stderr: expect.stringMatching(/one tag.*Nothing was changed.*: -set role=web -set dc=fra\n$/),
    tags: undefined,
  });
});

it.each([[['join', '-token-file', 'token']], [['init']]])('also refuses it in %j', async (words) => {
  expect(await run([...words, '-tag', 'role=web,dc=fra'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('-tag role=web -tag dc=fra'),
  });
});

it('keeps a value in which only some parts look like tags, and warns on a terminal', async () => {
  expect(await setTag('role=web,cron,dc=fra', TERMINAL)).toEqual({
    code: 0,
    stderr: expect.stringMatching(/one tag.*\n.*: -set role=web,cron -set dc=fra\n$/),
    tags: new Map([['role', 'web,cron,dc=fra']]),
  });
});

it.each([
  ['role=web,cron', TERMINAL],
  ['dn=cn=a,dc=b', {}],
  ['role=web,dc=fra', { ...TERMINAL, program: 'serf' }],
])('accepts %s for %j', async (word, world) => {
  expect(await setTag(word, world)).toMatchObject({ code: 0, stderr: '' });
});
