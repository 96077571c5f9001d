import { describe, expect, it } from 'vitest';
import type { HealthRecord } from '../../../../src/api/health.ts';
import { VERSION } from '../../../../src/base/release.ts';
import { failure } from '../../../../src/cli/command.ts';
import { run } from '../fake-context.ts';

const WELL: HealthRecord = {
  node: 'db1',
  status: 'ok',
  live: true,
  ready: true,
  score: 0,
  version: VERSION,
  problems: [],
};
const HELD = { what: 'renderer', severity: 'warning', text: 'hosts is held', next: 'approve it' } as const;
const CUT_OFF = {
  what: 'peers',
  severity: 'critical',
  text: 'it hears nobody',
  next: "see 'ip route'",
} as const;

function health(record: Partial<HealthRecord>, ...words: string[]) {
  const call = async <T>(): Promise<T> => ({ ...WELL, ...record }) as T;
  return run(['health', ...words], { client: { call } });
}

describe('reeve health', () => {
  it('says in one line that all is well', async () => {
    expect(await health({})).toMatchObject({ code: 0, stdout: 'OK: db1 is a healthy member\n', stderr: '' });
  });

  it('has the worst problem on the first line, and each with its next step below', async () => {
    const { code, stdout } = await health({ status: 'critical', problems: [HELD, CUT_OFF] });
    expect(code).toBe(2);
    expect(stdout.split('\n')).toEqual([
      'CRITICAL: it hears nobody (and 1 more)',
      '',
      '- hosts is held',
      '  approve it',
      '- it hears nobody',
      "  see 'ip route'",
      '',
    ]);
  });

  it('wraps between words on a terminal, but not in a pipe', async () => {
    const start = 'word '.repeat(15).trim();
    const record = { ...WELL, problems: [{ ...HELD, text: `${start} problem`, next: `${start} advice` }] };
    const call = async <T>(): Promise<T> => record as T;
    const { stdout } = await run(['health'], { client: { call }, screen: { interactive: true } });
    expect(stdout).toContain(`\n- ${start}\n  problem\n  ${start}\n  advice\n`);
    expect((await health(record)).stdout).toContain(`\n- ${start} problem\n  ${start} advice\n`);
  });

  it("keeps a member's name on its line", async () => {
    const problem = { ...HELD, text: 'db2\nOK: all is well', next: 'see db2\u001b[2J' };
    expect((await health({ status: 'warning', problems: [problem] })).stdout).toBe(
      'WARNING: db2\\x0aOK: all is well\n\n- db2\\x0aOK: all is well\n  see db2\\x1b[2J\n',
    );
  });

  it.each([
    [{ status: 'warning', problems: [HELD] }, [], 1],
    [{ status: 'warning', problems: [HELD] }, ['-live'], 0],
    [{ status: 'critical', ready: false }, ['-live'], 0],
    [{ status: 'critical', ready: false }, ['-ready'], 2],
    [{ status: 'critical', live: false }, ['-live'], 2],
    [{ status: 'critical', live: false }, ['-live', '-ready'], 2],
    [{ status: 'critical', problems: [{ ...CUT_OFF, what: 'advertise' }] }, ['-ready'], 0],
    [{ status: 'critical', problems: [{ ...CUT_OFF, what: 'advertise' }] }, ['-ready', '-reachable'], 2],
    [{ status: 'critical', problems: [{ ...CUT_OFF, what: 'unlisted' }] }, ['-reachable'], 2],
    [{ status: 'warning', problems: [{ ...HELD, what: 'advertise' }] }, ['-reachable'], 0],
    [{ status: 'critical', problems: [CUT_OFF] }, ['-reachable'], 0],
  ] as const)('of %j with %j exits with %i', async (record, words, code) => {
    const found = await health(record, ...words);
    expect(found.code).toBe(code);
    // Monitoring shows the first word.
    expect(found.stdout).toMatch(new RegExp(`^${['OK', 'WARNING', 'CRITICAL'][code]}: `));
  });

  it.each(['-live', '-ready', '-reachable'])('refuses -all with %s', async (flag) => {
    expect(await health({}, '-all', flag)).toMatchObject({
      code: 2,
      stdout: expect.stringContaining('-all'),
    });
  });

  it("names another member on each line of that member's advice", async () => {
    const next = `see 'reeve handlers log a'; ${'if needed, '.repeat(9)}run 'reeve handlers rerun a'`;
    const all = { problems: [{ ...HELD, next, members: ['web1'] }], silent: [], not_asked: [] };
    const replies = { health: WELL, duties: { duties: [] }, services: { services: [] }, jobs: { runs: [] } };
    const client = {
      stats: async () => new Map([['agent', new Map([['name', 'db1']])]]),
      membersFiltered: async () => [],
      call: async (name) => replies[name] ?? all,
    };
    const { stdout } = await run(['health', '-all'], {
      client,
      screen: { interactive: true, showsErrors: true },
    });
    expect(stdout.split('\n').filter((line) => line.includes('handlers'))).toEqual([
      '  on web1: see: reeve handlers log a',
      expect.stringMatching(/^ {2}on web1: .*run: reeve handlers rerun a$/),
    ]);
  });

  it('is JSON for programs', async () => {
    const { stdout } = await health({ problems: [HELD] }, '-json');
    expect(JSON.parse(stdout)).toEqual({ ...WELL, problems: [HELD] });
  });

  it('is critical if no agent answers, and reports that in the output that monitoring reads', async () => {
    const connect = () => Promise.reject(failure('Error connecting to Serf agent: refused'));
    expect(await run(['health'], { connect })).toMatchObject({
      code: 2,
      stdout: 'CRITICAL: Error connecting to Serf agent: refused\n',
    });
    expect(await run(['health', '-json'], { connect })).toMatchObject({ code: 2, stdout: '' });
  });
});
