import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { KeyRequest } from '../../../../src/base/requests.ts';
import { run } from '../fake-context.ts';

const OLD = Buffer.alloc(32, 1).toString('base64');
const NEW = Buffer.alloc(32, 2).toString('base64');
const member = (name: string) => ({ name, keys: [OLD], isAbsent: false, hasFile: true });
type Member = ReturnType<typeof member> & { isDiskFull?: boolean };

/** @param afterChange runs each time that one member has applied a change */
function rotate(
  members: Member[],
  afterChange = (_action: string) => {},
  flags: string[] = [],
  input = `${NEW}\n`,
) {
  const call = async (name: string) =>
    name === 'keyrings' ? structuredClone({ members }) : { keys: members[0]?.keys, problems: [] };
  const keys = async ({ action, key = '' }: KeyRequest) => {
    const messages = new Map<string, string>();
    for (const one of members) {
      const before = one.keys.join();
      if (action !== 'install') one.keys = one.keys.filter((other) => other !== key);
      if (action === 'install' && !one.keys.includes(key)) one.keys.push(key);
      if (action === 'use') one.keys.unshift(key);
      if (one.isDiskFull && one.keys.join() !== before)
        messages.set(one.name, 'Failed to write keyring file: no space left on device');
      afterChange(action);
    }
    return { messages, numErr: messages.size, numResp: members.length };
  };
  return run(['keys', '-rotate', ...flags], {
    client: { call, keys } as never,
    stdin: Readable.from([input]),
  });
}

it.each([3, 4, 5, 6, 7, 8])(
  'an interruption at change %i does not split the cluster, and a second run completes the rotation',
  async (at) => {
    const [a, b] = [member('a'), member('b')];
    let changes = 0;
    const interrupted = await rotate([a, b], () => {
      changes += 1;
      if (changes === at) throw new Error('connection closed');
    });
    expect(interrupted.code).toBe(1);
    expect(a.keys).toContain(b.keys[0]);
    expect(b.keys).toContain(a.keys[0]);
    const used = [...a.keys, ...b.keys];
    expect(await rotate([a, b])).toMatchObject({ code: 0, stdout: expect.not.stringContaining('reeve1-') });
    expect([a.keys.length, b.keys]).toEqual([1, a.keys]);
    expect(used).not.toContain(a.keys[0]);
  },
);

it.each(['install', 'use'])('stops if another client adds a key during %s', async (step) => {
  const a = member('a');
  const result = await rotate([a], (action) => {
    if (action === step) a.keys.push('other');
  });
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('someone else') });
  expect(a.keys).toContain(OLD);
});

it('removes the new key if a member cannot save it, unless -force is given', async () => {
  const members = [member('a'), { ...member('b'), isDiskFull: true }];
  expect(await rotate(members)).toMatchObject({ code: 1, stderr: expect.stringContaining('b cannot save') });
  expect(members.map(({ keys }) => keys)).toEqual([[OLD], [OLD]]);
  const forced = await rotate(members, undefined, ['-force']);
  expect(forced).toMatchObject({ code: 0, stderr: expect.stringMatching(/not saved the new key.*: b/) });
});

it('changes nothing if a member has no keyring file', async () => {
  const a = member('a');
  const result = await rotate([a, { ...member('b'), hasFile: false }]);
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('b has no keyring file') });
  expect(a.keys).toEqual([OLD]);
});

it.each([3, 4, 5, 6, 7])('-stdin resumes after change %i, and then changes nothing', async (at) => {
  const members = [member('a'), member('b')];
  let changes = 0;
  const again = () =>
    rotate(members, () => {
      if (++changes === at) throw new Error('connection closed');
    }, ['-stdin', '--json']);
  expect((await again()).code).toBe(1);
  expect(JSON.parse((await again()).stdout)).toEqual({ changed: true });
  expect(members.map(({ keys }) => keys)).toEqual([[NEW], [NEW]]);
  expect(JSON.parse((await again()).stdout)).toEqual({ changed: false });
  expect(members.map(({ keys }) => keys)).toEqual([[NEW], [NEW]]);
});

it.each(['', 'c2hvcnQ=', `${OLD}\n${NEW}`])('-stdin refuses %j', async (input) => {
  expect((await rotate([member('a')], undefined, ['-stdin'], input)).stderr).toContain('is not a key');
});
