import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { joinedLine } from '../../../../src/setup/admission/command-line.ts';
import { member, run } from '../fake-context.ts';

const memberWith = (keys: string[]) => ({ call: async () => ({ keys, label: '', addresses: [] }) });
const MEMBER = memberWith([Buffer.alloc(32).toString('base64')]);

it.each([[['10.0.0.2']], [['-', 'n17ap']]])('refuses the arguments %j', async (words) => {
  const { code, stderr } = await run(['admit', ...words], { client: MEMBER });
  expect([code, stderr]).toEqual([1, expect.stringContaining('Give the address and the code')]);
});

it('advises init on a host without a key', async () => {
  const { code, stderr } = await run(['admit', '10.0.0.2', 'n17ap'], { client: memberWith([]) });
  expect([code, stderr]).toEqual([1, expect.stringContaining("run 'sudo reeve init'")]);
});

it.each([
  ['has no code', 'Error: the join has failed\n', 'There is no code'],
  ['has a damaged code', '  sudo reeve admit 127.0.0.1 n17ap\n', 'four groups'],
  ['has a code only after U+2028', 'x\u2028  sudo reeve admit 127.0.0.1 n17ap\n', 'There is no code'],
])('fails if its input %s', async (_what, input, error) => {
  const { code, stderr } = await run(['admit', '-'], { client: MEMBER, stdin: Readable.from([input]) });
  expect([code, stderr]).toEqual([1, expect.stringContaining(error)]);
});

it('stops reading at an endless line', async () => {
  function* endless() {
    for (;;) yield Buffer.alloc(65_536, 'a');
  }
  const { code, stderr } = await run(['admit', '-'], { client: MEMBER, stdin: Readable.from(endless()) });
  expect([code, stderr]).toEqual([1, expect.stringContaining('a line exceeds the limit')]);
});

it.each([
  ['web1', { code: 0, stdout: "'web1' is already a member.\n" }],
  ['stranger', { code: 1, stderr: expect.stringContaining('lists no such live member') }],
])('checks the membership of %s, whose join has needed no admission', async (name, outcome) => {
  const client = { ...MEMBER, members: async () => [member('web1')] };
  const stdin = Readable.from([`The configuration is already up to date.\n${joinedLine(name, 2)}\n`]);
  expect(await run(['admit', '-'], { client, stdin })).toMatchObject(outcome);
});
