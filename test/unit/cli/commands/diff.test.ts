import { describe, expect, it } from 'vitest';
import type { InventoryEntry } from '../../../../src/api/inventory.ts';
import type { MemberAnswer } from '../../../../src/api/remote.ts';
import { warnOfDifferences } from '../../../../src/cli/commands/diff/job-line.ts';
import { fakeContext, run } from '../fake-context.ts';

const HOUR_S = 3_600;
const hoursAgo = (hours: number): number => Math.floor(Date.now() / 1_000) - hours * HOUR_S - 1;

function job(script: string, fields: Record<string, string> = {}, hours = 2): InventoryEntry {
  return {
    kind: 'job',
    name: 'deploy',
    fields,
    files: { script: { sum: script, changed: hoursAgo(hours) } },
  };
}
const WARM: InventoryEntry = { kind: 'handler', name: 'warm', fields: {}, files: {} };

const web = (node: string, ...reply: InventoryEntry[]): MemberAnswer => ({
  node,
  role: 'web',
  state: 'answered',
  reply,
});
const webs = (...inventories: InventoryEntry[]) => inventories.map((entry, at) => web(`web${at + 1}`, entry));
const clientOf = (answers: readonly MemberAnswer[]) => ({
  call: async () => ({ answers, remaining: [] }) as never,
});
const diff = (answers: readonly MemberAnswer[], ...words: string[]) =>
  run(['diff', ...words], { client: clientOf(answers) });

describe('reeve diff', () => {
  it('names the hosts with another script or without a handler, and the hosts that it has not compared', async () => {
    const { code, stdout } = await diff([
      ...['a', 'b', 'c', 'd'].map((node) => web(node, job('aaaa', { run: 'hidden' }), WARM)),
      web('web2', job('bbbb', { run: 'hidden' }, 9 * 24)),
      { node: 'web31', role: 'web', state: 'stopped' },
      { node: 'old1', role: 'web', state: 'serf' },
      { node: 'bastion', state: 'answered', reply: [] },
    ]);
    expect(stdout.split('\n')).toEqual([
      'role=web: 2 differences among 5 hosts',
      '  handler warm: missing on web2',
      '  job deploy: script',
      '    4 hosts  changed 2h ago',
      '    web2     changed 9d ago',
      'Not compared: bastion (no role), old1 (Serf), web31 (stopped)',
      'Not compared without remote_admin: commands and other text',
      '',
    ]);
    expect(code).toBe(1);
  });

  it.each([
    ['equal scripts', webs(job('aaaa'), job('aaaa')), 0],
    ['two hosts with different scripts', webs(job('aaaa'), job('bbbb')), 1],
    ['a script that is specific to each of three hosts', webs(job('aaaa'), job('bbbb'), job('cccc')), 0],
    ['a missing file among specific ones', webs(job('aaaa'), job('bbbb'), job('missing')), 1],
    ['a missing file among private ones', webs(job('hidden'), job('missing')), 1],
    ['a missing file among binaries', webs(job('skipped'), job('missing')), 1],
    ['a file that no host has', webs(job('missing'), job('missing')), 0],
    ['a file that is private on one host', webs(job('aaaa'), job('hidden')), 0],
    ['a text field that one host lacks', webs(job('aaaa', { user: 'hidden' }), job('aaaa')), 1],
    ['text that only one host shows', webs(job('aaaa', { run: 'hidden' }), job('aaaa', { run: '1234' })), 0],
    ['one host', webs(job('aaaa')), 2],
    ['a host with 3.0.0', [...webs(job('aaaa'), job('aaaa')), { node: 'x', role: 'web', state: 'old' }], 2],
    [
      'a stopped host without a role',
      [...webs(job('aaaa'), job('aaaa')), { node: 'x', state: 'stopped' }],
      0,
    ],
    ['an application', [...webs(job('aaaa'), job('aaaa')), { node: 'x', role: 'web', state: 'library' }], 0],
  ] as const)('with %s, exits as documented', async (_title, answers, code) => {
    expect((await diff(answers)).code).toBe(code);
  });

  it('compares the selected hosts whatever their roles are, and omits ignored entries', async () => {
    const answers = [web('web1', job('aaaa')), { ...web('lb', job('bbbb')), role: 'lb' }];
    expect((await diff(answers, '-node=web1', '-node=lb')).code).toBe(1);
    expect((await diff(answers, '-node=web1', '-node=lb', '-ignore=deploy')).code).toBe(0);
  });

  it('advises only an upgrade for a host with 3.0.0, which lacks the command', async () => {
    const { stderr } = await diff([
      ...webs(job('aaaa'), job('aaaa')),
      { node: 'x', role: 'web', state: 'old' },
    ]);
    expect(stderr).toBe('Warning: the comparison lacks x. Upgrade it.\n');
  });

  it('prints no checksum in JSON', async () => {
    const { stdout } = await diff(webs(job('aaaa'), job('bbbb')), '-json');
    expect(JSON.parse(stdout).groups[0].differences[0]).toMatchObject({ name: 'deploy', file: 'script' });
    expect(stdout).not.toMatch(/aaaa|bbbb/);
  });

  it('exits 2 with a short error after a wrong flag, also in a pipe', async () => {
    expect(await diff([], '-nonsense')).toMatchObject({ code: 2, stdout: '' });
  });

  it('asks again for the members that a reply has left', async () => {
    const [first, second] = webs(job('aaaa'), job('aaaa'));
    const call = async (_name: string, { remaining }: { remaining: string[] }) =>
      remaining.length === 0
        ? { answers: [first], remaining: ['web2'] }
        : { answers: [second], remaining: [] };
    expect((await run(['diff'], { client: { call: call as never } })).stdout).toContain('2 hosts agree');
  });
});

describe("the warning of 'job run'", () => {
  async function warning(client: object): Promise<string> {
    const { context, outcome } = fakeContext({ client });
    const targets = ['web1', 'web2', 'web3'].map((node) => ({
      node,
      drain: false,
      reboot: false,
      signed: false,
    }));
    await warnOfDifferences(context, { 'rpc-addr': '', 'rpc-auth': '' }, 'deploy', targets);
    return outcome().stderr;
  }

  it('is one line with the minority', async () => {
    expect(await warning(clientOf(webs(job('aaaa'), job('aaaa'), job('bbbb'))))).toBe(
      "Warning: the job 'deploy' differs among its targets (script on web3). To compare the hosts, run 'reeve diff'.\n",
    );
  });

  it('is absent if the targets agree, or if the agent cannot ask them', async () => {
    expect(await warning(clientOf(webs(job('aaaa'), job('aaaa'))))).toBe('');
    expect(await warning({ call: () => Promise.reject(new Error('Unsupported command')) })).toBe('');
  });
});
