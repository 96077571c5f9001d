import { expect, it } from 'vitest';
import { run } from '../fake-context.ts';

it.each([
  { showsErrors: true, hasFile: false, isShown: true },
  { showsErrors: true, hasFile: true, isShown: false },
  { showsErrors: false, hasFile: false, isShown: false },
])(
  'warns that a tag is temporary only on a terminal and without a tags file: %j',
  async ({ showsErrors, hasFile, isShown }) => {
    const client = { updateTags: async () => undefined, call: async () => ({ hasFile }) } as never;
    const { code, stderr } = await run(['tags', '-set', 'a=b'], { client, screen: { showsErrors } });
    expect([code, stderr.includes('add -save')]).toEqual([0, isShown]);
  },
);
