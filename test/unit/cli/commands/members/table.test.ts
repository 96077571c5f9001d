import { describe, expect, it } from 'vitest';
import type { AgentClient } from '../../../../../src/cli/command.ts';
import { drawMembers } from '../../../../../src/cli/commands/members/screen.ts';
import { membersTable } from '../../../../../src/cli/commands/members/table.ts';
import { wantsColours } from '../../../../../src/cli/screen.ts';
import { cells, clip, palette, printable, shownText } from '../../../../../src/cli/style.ts';
import { member, run } from '../../fake-context.ts';

const PLAIN = palette(false);
const tags = (words: Record<string, string>) => new Map(Object.entries(words));
const MEMBERS = [
  member('a', { tags: tags({ role: 'web', rack: '7' }) }),
  member('日本', { status: 'failed', tags: tags({ note: 'x'.repeat(30) }) }),
];
const client = { membersFiltered: async () => MEMBERS };
const terminal = { interactive: true, size: () => ({ columns: 60, rows: 24 }) };

describe('the list of members on a terminal', () => {
  it('shows the SINCE and REPORTED BY columns only on a terminal', async () => {
    const since = new Date(2020, 11, 21, 14, 2).toISOString();
    const known = [member('a', { since }), member('b', { status: 'failed', since, reportedBy: 'a' })];
    const asked: unknown[] = [];
    const membersFiltered = async (filter: unknown) => {
      asked.push(filter);
      return known;
    };
    const seen = await run(['members'], { client: { membersFiltered }, screen: { interactive: true } });
    expect(seen.stdout).toContain('STATUS  SINCE         REPORTED BY  TAGS');
    expect(seen.stdout).toMatch(/b +127\.0\.0\.1:7946 +failed +Dec 21 14:02 +a/);
    expect((await run(['members'], { client: { membersFiltered } })).stdout).not.toContain('14:02');
    expect(asked).toEqual([
      expect.objectContaining({ since: true }),
      expect.not.objectContaining({ since: true }),
    ]);
    const { stdout } = await run(['members', '-detailed', '--json'], { client: { membersFiltered } });
    expect(JSON.parse(stdout).members[1]).toMatchObject({ since, reported_by: 'a' });
  });

  it('has a heading, aligned columns and a summary', async () => {
    expect((await run(['members'], { client, screen: terminal })).stdout.split('\n')).toEqual([
      'NAME  ADDRESS         STATUS  TAGS',
      'a     127.0.0.1:7946  alive   rack=7 role=web',
      `日本  127.0.0.1:7946  failed  note=${'x'.repeat(30)}`,
      '',
      '2 members: 1 alive, 1 failed',
      'For the cause and next steps: reeve why 日本',
      '',
    ]);
  });

  it('counts who is in maintenance, and names files that still have a member that is gone', async () => {
    const some = [
      member('a', { tags: tags({ maint: 'disk' }) }),
      member('b'),
      member('c', { status: 'failed' }),
    ];
    const renderers = async () => [{ name: 'haproxy', target: '/etc/h.cfg', kept: ['c'] }, { name: 'hosts' }];
    const agent = { membersFiltered: async () => some, renderers } as unknown as Partial<AgentClient>;
    const { stdout } = await run(['members'], { client: agent, screen: terminal });
    expect(stdout).toContain('3 members: 2 alive (1 of them in maintenance), 1 failed\n');
    expect(stdout).toContain(
      '\nA guard is blocking the update of /etc/h.cfg, which still lists c; to apply the update: reeve handlers approve haproxy\n',
    );
    expect((await run(['members'], { client: agent })).stdout).not.toContain('held');
  });

  it('is coloured where that is wanted', async () => {
    const { stdout } = await run(['members'], { client, screen: { ...terminal, colours: true } });
    expect(stdout).toContain('\u001b[32malive\u001b[39m');
    expect(stdout).toContain('\u001b[31mfailed\u001b[39m');
  });

  it('fits tags to the terminal width, and moves them to the next line if there is no room', () => {
    const many = [member('n', { tags: tags({ a: '1'.repeat(20), b: '2'.repeat(20), c: '3' }) })];
    const lines = (width: number) =>
      membersTable(many, { paint: PLAIN, width, detailed: false, clip: false }).slice(1);
    expect(lines(60)).toEqual([
      `n     127.0.0.1:7946  alive   a=${'1'.repeat(20)}`,
      `${' '.repeat(30)}b=${'2'.repeat(20)} c=3`,
    ]);
    expect(lines(40)).toEqual([
      'n     127.0.0.1:7946  alive',
      `    a=${'1'.repeat(20)}`,
      `    b=${'2'.repeat(20)} c=3`,
    ]);
  });

  it('moves columns that do not fit below the row', () => {
    const name = 'ip-10-0-12-34.eu-central-1.compute.internal';
    const long = member(name, { agent: 'reeve 0.4.0', tags: tags({ role: 'web' }) });
    expect(membersTable([long], { paint: PLAIN, width: 80, detailed: true, clip: false })).toEqual([
      `${'NAME'.padEnd(name.length)}  ADDRESS         STATUS  PROTOCOL`,
      `${name}  127.0.0.1:7946  alive   5 [2-5]`,
      '    agent: reeve 0.4.0',
      '    role=web',
    ]);
  });

  it('with -detailed shows the agent version of reeve members, in every format', async () => {
    const mixed = { membersFiltered: async () => [member('a', { agent: 'reeve 0.2.0' }), member('b')] };
    const lines = async (...words: string[]) =>
      (await run(['members', '-detailed', ...words], { client: mixed })).stdout.split('\n');
    expect(await lines()).toEqual([
      'a  127.0.0.1:7946  alive    Protocol Version: 5  Available Protocol Range: [2, 5]  Agent: reeve 0.2.0',
      'b  127.0.0.1:7946  alive    Protocol Version: 5  Available Protocol Range: [2, 5]',
      '',
    ]);
    expect((await lines('-json')).filter((line) => line.includes('agent'))).toHaveLength(1);
    const { stdout } = await run(['members', '-detailed'], { client: mixed, screen: terminal });
    expect(stdout).toContain('5 [2-5]   reeve 0.2.0');
  });

  it('shows control characters of names and tags instead of obeying them', async () => {
    const hostile = [member('a\u001b[2J', { tags: tags({ x: 'y\r\nz\u202e' }) })];
    const { stdout } = await run(['members'], {
      client: { membersFiltered: async () => hostile },
      screen: terminal,
    });
    expect(stdout).toContain('a\\x1b[2J');
    expect(stdout).toContain('x=y\\x0d\\x0az\\u202e');
    expect(stdout).not.toContain('\u001b');
  });

  it('reports that no member matches', async () => {
    const none = { membersFiltered: async () => [] };
    expect((await run(['members'], { client: none, screen: terminal })).stdout).toBe('0 members\n');
  });
});

describe('the live list', () => {
  const size = { columns: 40, rows: 8 };
  const many = Array.from({ length: 9 }, (_, i) =>
    member(`n${i}`, i === 8 ? { status: 'failed' } : { tags: tags({ note: 'y'.repeat(50) }) }),
  );

  it('fits the terminal, those that need attention first', () => {
    const lines = drawMembers({ members: many, lost: undefined, since: new Map() }, false, size, false);
    expect(lines.length).toBeLessThanOrEqual(size.rows);
    expect(lines.filter((line) => cells(line) > size.columns)).toEqual([]);
    expect(lines[3]).toMatch(/^n8 .* failed /);
    expect(lines).toContain('… 7 more');
  });

  it('reports a lost connection to the agent and keeps the last list', () => {
    const state = { members: many.slice(0, 1), lost: 'connection\nrefused', since: new Map() };
    const lines = drawMembers(state, false, { columns: 80, rows: 24 }, false);
    expect(lines.at(-1)).toBe(' Agent disconnected, retrying: connection\\x0arefused ');
    expect(lines.join('\n')).toContain('n0');
  });
});

describe('what a terminal shows', () => {
  it.each([
    ['abc', 3],
    ['日本', 4],
    ['e\u0301', 1],
    ['👍', 2],
    ['', 0],
  ])('%j takes %i cells', (text, width) => expect(cells(text)).toBe(width));

  it.each([
    ['abcdef', 6, 'abcdef'],
    ['abcdef', 4, 'abc…'],
    ['日本語', 4, '日…'],
    ['abc', 0, ''],
  ])('%j in %i cells is %j', (text, width, shown) => expect(clip(text, width)).toBe(shown));

  it('an answer keeps its newlines and tabs, and a name does not', () => {
    expect(shownText('a\tb\nc\u0007', true)).toBe('a\tb\nc\\x07');
    expect(printable('a\tb\udc80')).toBe('a\\x09b\ufffd');
  });

  it.each([
    [{}, true, true],
    [{}, false, false],
    [{ NO_COLOR: '1' }, true, false],
    [{ NO_COLOR: '' }, true, true],
    [{ FORCE_COLOR: '1' }, false, true],
    [{ FORCE_COLOR: '0' }, true, false],
    [{ TERM: 'dumb' }, true, false],
    [{ FORCE_COLOR: '1', NO_COLOR: '1' }, false, true],
  ])('%j on a terminal: %s gives colours: %s', (env, isTTY, colours) => {
    expect(wantsColours(env, { isTTY })).toBe(colours);
  });
});
