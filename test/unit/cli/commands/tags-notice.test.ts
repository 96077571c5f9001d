import { expect, it, vi } from 'vitest';
import { run } from '../fake-context.ts';

vi.mock('../../../../src/setup/save-tags.ts');

it.each([
  { showsErrors: true, hasFile: false, isShown: true },
  { showsErrors: true, hasFile: true, isShown: false },
  { showsErrors: false, hasFile: false, isShown: false },
  { showsErrors: true, flags: ['-save'], isShown: false },
  { env: { SUDO_USER: 'sre' }, isShown: true },
  { env: { SSH_CONNECTION: 'x' }, isShown: true },
  { env: { SUDO_USER: 'sre', SERF_EVENT: 'query' }, isShown: false },
  { env: { SUDO_USER: 'sre' }, program: 'serf', isShown: false },
])(
  'warns that a tag is temporary only to an operator and without a tags file: %j',
  async ({ showsErrors = false, hasFile = false, flags = [], isShown, ...caller }) => {
    const client = { updateTags: async () => undefined, call: async () => ({ hasFile }) } as never;
    const { code, stderr } = await run(['tags', '-set', 'a=b', ...flags], {
      ...caller,
      client,
      screen: { showsErrors },
    });
    expect([code, stderr.includes('add -save')]).toEqual([0, isShown]);
  },
);
