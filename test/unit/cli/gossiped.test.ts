import { describe, expect, it } from 'vitest';
import type { CommandContext } from '../../../src/cli/command.ts';
import { gossiped } from '../../../src/cli/gossiped.ts';

async function change(program: string, agentError: string): Promise<string[]> {
  const errors: string[] = [];
  const context = {
    program,
    out: { error: (text: string) => errors.push(text) },
  } as unknown as CommandContext;
  await gossiped('Error', Promise.reject(new Error(agentError)), context);
  return errors;
}

describe.each(['timeout waiting for update broadcast', 'timed out broadcasting node removal'])(
  '%s',
  (text) => {
    it('is only a note', async () => {
      expect(await change('reeve', text)).toEqual([expect.stringContaining('is in effect')]);
    });

    it('stays an error under the name serf', async () => {
      await expect(change('serf', text)).rejects.toThrow(text);
    });
  },
);

it('a rejected change stays an error', async () => {
  await expect(change('reeve', 'too large')).rejects.toThrow('too large');
});
