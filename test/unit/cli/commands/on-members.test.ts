import { describe, expect, it } from 'vitest';
import type { MemberAnswer } from '../../../../src/api/remote.ts';
import { run } from '../fake-context.ts';

const OK = { ok: true, exit: 'exit status 0', stdout: '', stderr: '' };
const answered = (node: string, reply: unknown, admin = false): MemberAnswer => ({
  node,
  state: 'answered',
  reply,
  admin,
});
const error = (node: string, code: string): MemberAnswer => ({ node, state: 'error', code });

function ask(line: string, answers: readonly MemberAnswer[]) {
  return run(line.split(' '), { client: { call: async () => ({ answers, remaining: [] }) as never } });
}

describe('handlers with -node or -tag', () => {
  it.each([
    [
      'a success beside hosts with nothing to do',
      [
        answered('a', OK),
        error('b', 'ERR_HANDLER_NOT_LOST'),
        error('c', 'ERR_HANDLER_UNKNOWN'),
        { node: 'd', state: 'serf' },
      ],
      0,
    ],
    ['a failed run', [answered('a', { ...OK, ok: false }), { node: 'b', state: 'old' }], 1],
    ['an overtaken event', [error('a', 'ERR_HANDLER_OVERTAKEN')], 1],
    ['no host with the handler', [error('a', 'ERR_HANDLER_UNKNOWN'), { node: 'd', state: 'serf' }], 1],
    ['a host with 3.0.0', [answered('a', OK), { node: 'b', state: 'old' }], 2],
    ['a silent host', [error('a', 'ERR_HANDLER_UNKNOWN'), { node: 'b', state: 'silent' }], 2],
  ] as const)('after %s, exits as documented', async (_title, answers, code) => {
    expect((await ask('handlers rerun purge -lost=flush -tag role=web', answers)).code).toBe(code);
  });

  it('fails if -node names a Serf agent', async () => {
    const answers = [answered('a', OK), { node: 'd', state: 'serf' } as const];
    expect((await ask('handlers rerun purge -lost=flush -node=a -node=d', answers)).code).toBe(1);
  });

  it.each([
    'rerun purge',
    'rerun purge -id=3',
    'rerun purge -all',
    'sync purge',
    'log user=/bin/x',
    'constructor x',
  ])("refuses 'handlers %s' before it connects", async (words) => {
    const { code, stderr } = await run(['handlers', ...words.split(' '), '-node=a']);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining('--help') });
  });

  it('merges runs that differ only in their times, and escapes output in a pipe', async () => {
    const runAt = (id: number) => [
      {
        id,
        handler: 'purge',
        cause: 'event',
        event: 'user-event: flush',
        attempt: 1,
        state: 'failed',
        started: `2027-01-0${id}T00:00:00.000Z`,
        stderr: '\u001b[2Jdown',
      },
    ];
    const { stdout } = await ask('handlers log purge -tag role=web', [
      answered('a', runAt(1), true),
      answered('b', runAt(2), true),
    ]);
    expect(stdout).toMatch(
      /^a, b \(with the times of a\):\n {2}run 1 .*\n {4}failed\n {4}stderr \| \\x1b\[2Jdown\n$/,
    );
  });

  it('says which hosts have omitted their payloads', async () => {
    const lost = {
      events: [{ name: 'flush', cause: 'failed', at: '2027-01-01T00:00:00Z', overtaken: false }],
      unlisted: 0,
    };
    const { stdout } = await ask('handlers lost purge -node=a', [answered('a', lost)]);
    expect(stdout).toMatch(/newest +flush\nNot shown without remote_admin on a: the payloads\n$/);
  });
});

describe('the advice of status and health -all', () => {
  const problem = {
    what: 'handler',
    severity: 'warning',
    text: "handler 'purge' failed",
    next: `see 'reeve handlers log purge'; ${'if needed, '.repeat(12)}dismiss it`,
  };
  const remote = { steps: ['see: reeve handlers log purge'], local: 'dismiss it' };

  async function advice(words: string[], problems: object[]): Promise<string> {
    const replies = {
      health: { problems: [] },
      duties: { duties: [] },
      services: { services: [] },
      jobs: { runs: [] },
      'tag-sources': { paths: [] },
    };
    const client = {
      stats: async () => new Map([['agent', new Map([['name', 'lb']])]]),
      membersFiltered: async () => [],
      call: async (name: keyof typeof replies) => replies[name] ?? { problems, silent: [], not_asked: [] },
    };
    return (await run(words, { client: client as never })).stdout;
  }

  it.each(['status', 'health -all'])("'%s' gives commands for this host, with quoted names", async (line) => {
    expect(await advice(line.split(' '), [{ ...problem, remote, members: ['web1', 'a;b'] }])).toMatch(
      /^ +see: reeve handlers log purge -node=web1 -node='a;b'\n +on each: dismiss it$/m,
    );
  });

  it.each([
    ['status', 20, true],
    ['health -all', 300, false],
  ])("'%s' puts %i of 300 hosts into a command", async (line, count, isPartial) => {
    const members = Array.from({ length: 300 }, (_, at) => `web${at}`);
    const text = await advice(line.split(' '), [{ ...problem, remote, members }]);
    expect(text.match(/-node=/g)).toHaveLength(count);
    expect(text.includes("20 of the 300 hosts; 'reeve health -all'")).toBe(isPartial);
  });

  it("points to 'reeve diff' once", async () => {
    const problems = ['web1', 'web2'].map((name) => ({ ...problem, remote, members: [name] }));
    expect((await advice(['status'], problems)).match(/run: reeve diff$/gm)).toHaveLength(1);
  });

  it('names the host on the line of each command, and labels no line inside a sentence', async () => {
    const rerun = `${'if needed, '.repeat(12)}run 'reeve handlers rerun purge'`;
    const next = `see 'reeve handlers log purge'; ${rerun}; or wait`;
    const text = await advice(['status'], [{ ...problem, next, members: ['web1'] }]);
    expect(text).toContain(
      `    on web1: see 'reeve handlers log purge';\n    on web1: ${rerun};\n             or wait\n`,
    );
  });

  it('labels wrapped advice once', async () => {
    const text = await advice(['status'], [{ ...problem, members: ['web1', 'web2'] }]);
    expect(text.match(/on each:/g)).toHaveLength(1);
    expect(text).toMatch(/^ {13}.*dismiss it$/m);
  });
});
