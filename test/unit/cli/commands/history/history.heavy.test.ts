import { describe, expect, it } from 'vitest';
import type { HistoryEntry, HistoryPage, WhyAnswer } from '../../../../../src/api/history.ts';
import type { MemberStatus } from '../../../../../src/events/event.ts';
import { member, run } from '../../fake-context.ts';

const at = (hour: number, day = 22): string => new Date(2026, 11, day, hour, 2, 11).toISOString();
const ENTRIES: readonly HistoryEntry[] = [
  { id: 1, at: at(23, 21), type: 'join', node: 'db2', text: 'at 10.0.0.7:7946' },
  { id: 2, at: at(14), type: 'failed', node: 'db2', text: 'web1 says so' },
  { id: 3, at: at(14), type: 'event', name: 'new\nline', text: '3 bytes' },
];
const PAGE: HistoryPage = { warnings: [], first: 1, last: 3, entries: ENTRIES };

/** An agent that answers `pages` one after another, and what it was asked. */
function agent(pages: readonly unknown[]) {
  const asked: unknown[] = [];
  const client = {
    call: async <T>(command: string, body?: unknown): Promise<T> => {
      asked.push([command, body]);
      return pages[Math.min(asked.length, pages.length) - 1] as T;
    },
  };
  return { asked, client };
}

describe('history', () => {
  it('shows each day once, and one line for each entry whatever its name', async () => {
    const { client, asked } = agent([PAGE]);
    const { stdout, code } = await run(['history'], { client });
    expect(code).toBe(0);
    expect(stdout).toBe(
      [
        'Dec 21',
        '23:02:11  join        db2          at 10.0.0.7:7946',
        'Dec 22',
        '14:02:11  failed      db2          web1 says so',
        '14:02:11  event       new\\x0aline  3 bytes',
        '',
      ].join('\n'),
    );
    expect(asked).toMatchObject([['history', { limit: 100 }]]);
  });

  it('sends the requested filters', async () => {
    const { client, asked } = agent([PAGE]);
    const before = Date.now();
    await run(['history', '-since=2h', '-node=db.*', '-type=failed,join'], { client });
    const [[, body] = []] = asked as [string, { since: string }][];
    expect(body).toMatchObject({ limit: 0, types: ['failed', 'join'] });
    expect(Math.abs(Date.parse(body?.since ?? '') + 7_200_000 - before)).toBeLessThan(60_000);
  });

  it.each([
    [['-type=faild'], "'faild' is not an entry type; did you mean failed?"],
    [['-since=2'], '-since=2 is not a valid time: use 2h, 3d, 22:00, yesterday'],
    [['-since=2026-12-02', '-until=2026-12-01'], '-until is before -since'],
    [['-since=-2h'], '-since=-2h is not a valid time'],
    [['-limit=-1'], 'value out of range; give 0 or more'],
  ])('rejects %s and shows the valid form', async (words, text) => {
    const { code, stderr } = await run(['history', ...words], { client: agent([]).client });
    expect([code, stderr]).toEqual([1, expect.stringContaining(text)]);
  });

  it('prints warnings about this node first, and follows with one JSON object per line', async () => {
    const over = new AbortController();
    const more = { ...PAGE, last: 4, entries: [{ id: 4, at: at(15), type: 'join', node: 'db2' }] };
    const { client, asked } = agent([{ ...PAGE, warnings: ['this node hears nobody'] }, more]);
    const call = client.call;
    client.call = async (...words) => {
      if (asked.length === 2) over.abort();
      return call(...(words as Parameters<typeof call>)) as never;
    };
    const { stdout, stderr } = await run(['history', '-follow', '--json'], {
      client,
      interrupted: over.signal,
    });
    expect(stderr).toBe('Warning: this node hears nobody\n');
    const ids = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).id);
    expect(ids.slice(0, 4)).toEqual([1, 2, 3, 4]);
    expect(asked[1]).toMatchObject(['history', { after: 3, limit: 0 }]);
  });
});

describe('why', () => {
  const ANSWER: WhyAnswer = {
    node: 'db2',
    status: 'failed',
    verdict: 'db2 is failed.',
    sentences: ['At 14:02 web1 got no answer.'],
    next: ['ping 10.0.0.7'],
  };

  it('prints the verdict, what was seen, and what to do', async () => {
    const { stdout, code } = await run(['why', 'db2'], { client: agent([ANSWER]).client });
    expect(stdout).toBe('db2 is failed.\n\nAt 14:02 web1 got no answer.\n\nWhat to do:\n  - ping 10.0.0.7\n');
    expect(code).toBe(0);
  });

  it('without a name explains the failed members', async () => {
    const client = (...statuses: MemberStatus[]) => ({
      ...agent([{ ...ANSWER, problems: [], services: [] }]).client,
      membersFiltered: async () => statuses.map((status, i) => member(`n${i}`, { status })),
    });
    const { stdout } = await run(['why'], { client: client('alive', 'failed', 'failed') });
    expect(stdout.match(/^db2 is failed\.$/gm)).toHaveLength(2);
    expect((await run(['why'], { client: client('alive') })).stdout).toBe(
      "No member has failed. To explain any member's status: reeve why NAME\n",
    );
  });

  it('without a name also lists the problems of duties', async () => {
    const problems = [{ duty: 'vip', text: "duty 'vip' has no owner", next: 'look' }];
    expect((await run(['why'], agent([{ problems }, { services: [] }]))).stdout).toContain(
      "Duty 'vip' has no owner.",
    );
  });

  it('without a name also explains the unhealthy services, the least healthy first', async () => {
    const service = (name: string, ...statuses: string[]) => {
      const instances = statuses.map((status, i) => ({
        id: name,
        name,
        node: `n${i}`,
        status,
        healthy: status === 'passing',
      }));
      return {
        name,
        healthy: instances.filter(({ healthy }) => healthy).length,
        total: statuses.length,
        instances,
      };
    };
    const services = [
      service('api', 'passing', 'failing'),
      service('db', 'failed'),
      service('web', 'passing'),
    ];
    const { stdout, code } = await run(['why'], agent([{ problems: [] }, { services }]));
    expect(stdout.match(/^\w+ is a service.*/gm)).toEqual([
      'db is a service with 0 of 1 instance healthy.',
      'api is a service with 1 of 2 instances healthy.',
    ]);
    expect(code).toBe(0);
  });

  it('without a name works with an agent that does not support services', async () => {
    const call = async <T>(command: string, _body?: unknown): Promise<T> => {
      if (command === 'services') throw new Error('Unsupported command');
      return { problems: [] } as T;
    };
    expect(await run(['why'], { client: { call } })).toMatchObject({ code: 0, stderr: '' });
  });

  it('names the job of an entry about a target', async () => {
    const entries = [
      { id: 1, at: at(14), type: 'job', node: 'n1', name: 'deploy', text: 'run 7 failed on n1' },
    ];
    expect((await run(['history'], agent([{ ...PAGE, entries }]))).stdout).toMatch(
      /job +deploy +run 7 failed/,
    );
  });

  it('names the duty of an entry', async () => {
    const entries = [
      { id: 1, at: '2026-01-01T00:00:00Z', type: 'duty', node: 'n1', name: 'vip', text: 'acquired' },
    ];
    expect((await run(['history'], agent([{ ...PAGE, entries }]))).stdout).toMatch(/duty +vip +acquired/);
  });

  it('fails for an unknown name and for two names', async () => {
    const unknown = { ...ANSWER, status: null };
    expect((await run(['why', 'bd2'], { client: agent([unknown]).client })).code).toBe(1);
    for (const words of [
      ['why', 'a', 'b'],
      ['why', ''],
    ]) {
      const { stderr } = await run(words, { client: agent([]).client });
      expect(stderr).toContain('Give one member name');
    }
  });
});
