import { describe, expect, it } from 'vitest';
import { queryTargets, reportsFailure } from '../../../../src/cli/commands/query/outcome.ts';
import type { ClientQueryRecord } from '../../../../src/servers/rpc/wire/records.ts';
import { ack, type FakeWorld, member, response, run, streamOf } from '../fake-context.ts';

const MEMBERS = [
  member('a', { tags: new Map([['role', 'web']]) }),
  member('b'),
  member('c', { status: 'failed' }),
  member('d', { status: 'left' }),
];

function clusterOf(members: typeof MEMBERS, ...records: ClientQueryRecord[]): FakeWorld {
  return { client: { members: async () => members, query: async () => streamOf(records) } };
}

function cluster(...records: ClientQueryRecord[]): FakeWorld {
  return clusterOf(
    MEMBERS.filter(({ status }) => status !== 'failed'),
    ...records,
  );
}

describe('query --strict with failed members', () => {
  const members = [...MEMBERS, member('e', { status: 'failed', tags: new Map([['role', 'web']]) })];
  const query = (words: string[], ...names: string[]) =>
    run(['query', ...words, 'up'], clusterOf(members, ...names.map((name) => response(name, 'ok'))));

  it.each([
    [[], ['a', 'b'], 4, 'The query matches 2 failed members, which did not answer: c, e\n'],
    [['-tag=role=web'], ['a'], 4, 'The query matches 1 failed member, which did not answer: e\n'],
    [['-node=c'], [], 4, 'No answer from: c\nThe query matches 1 failed member, which did not answer: c\n'],
    [['-node=a'], ['a'], 0, ''],
    [['-tag=role=web'], ['a', 'e'], 0, ''],
  ])(
    'with the filters %j and answers from %j exits %i and reports %j',
    async (words, names, code, stderr) => {
      const lenient = await query(words, ...names);
      expect(lenient.stderr.includes('failed member')).toBe(words.includes('-tag=role=web') && code === 4);
      expect(await query(['--strict', ...words], ...names)).toMatchObject({
        code,
        stderr,
        stdout: lenient.stdout,
      });
    },
  );

  it('succeeds without -strict, so that a lookup works during a failover', async () => {
    expect(await query(['-tag=role=web'], 'a')).toMatchObject({ code: 0 });
  });

  it('ignores a failed member whose tag only contains the value', async () => {
    const mail = member('mail', { status: 'failed', tags: new Map([['role', 'webmail']]) });
    const world = clusterOf([...MEMBERS, mail], response('a', 'ok'));
    expect(await run(['query', '-strict', '-tag=role=web', 'up'], world)).toMatchObject({
      code: 0,
      stderr: '',
    });
  });
});

describe('query --strict', () => {
  it('exits 0 when every live member answered', async () => {
    const world = cluster(ack('a'), response('b', 'ok'), response('a', 'ok'));
    expect(await run(['query', '--strict', 'up'], world)).toMatchObject({ code: 0, stderr: '' });
  });

  it('exits 4 when a member only acknowledged or stayed silent, and names both', async () => {
    expect(await run(['query', '--strict', 'up'], cluster(ack('a')))).toMatchObject({
      code: 4,
      stderr: 'No answer from: a (only acknowledged), b\n',
    });
  });

  it('exits 3 when an answer reports failure, even if others are missing', async () => {
    expect(
      await run(['query', '--strict', 'up'], cluster(response('a', 'ERROR: disk full\n'))),
    ).toMatchObject({
      code: 3,
      stderr: 'No answer from: b\nFailure reported by: a\n',
    });
  });

  it('counts a name that is not a live member as missing', async () => {
    for (const node of ['d', 'ghost']) {
      const world = cluster(response('a', 'ok'));
      expect(await run(['query', '--strict', '-node=a', `-node=${node}`, 'up'], world)).toMatchObject({
        code: 4,
        stderr: expect.stringMatching(`No answer from: ${node}\n$`),
      });
    }
  });

  it('queries only the members whose tags match', async () => {
    const world = cluster(response('a', 'ok'));
    expect(await run(['query', '--strict', '-tag', 'role=^w', 'up'], world)).toMatchObject({ code: 0 });
  });

  it('exits 4 when no member was queried', async () => {
    expect(await run(['query', '--strict', '-tag', 'role=db', 'up'], cluster())).toMatchObject({
      code: 4,
      stderr: 'No member was queried: no live member matches the filters.\n',
    });
  });

  it('treats an acknowledgement as the answer to a ping', async () => {
    const world = cluster(ack('a'), ack('b'));
    expect(await run(['query', '--strict', '_serf_ping'], world)).toMatchObject({ code: 0, stderr: '' });
  });

  it("trusts the agent's report of silent members that it does not list", async () => {
    const world = cluster(response('a', ''), response('b', ''), { type: 'silent', names: ['new'] });
    expect(await run(['query', '--strict', 'up'], world)).toMatchObject({ code: 4 });
  });
});

describe('query without --strict', () => {
  it('exits 0, names silent members on a terminal, and gives scripts the same output as Serf', async () => {
    const world = cluster(response('a', 'ERROR'));
    expect(await run(['query', 'up'], world)).toMatchObject({ code: 0, stderr: '' });
    expect(await run(['query', 'up'], { ...world, screen: { showsErrors: true } })).toMatchObject({
      code: 0,
      stderr: 'No answer from: b\n',
    });
  });

  it('adds nothing to JSON output on a terminal, which a program may read through ssh -t', async () => {
    const world = cluster(response('a', 'ok'));
    const terminal = { interactive: true, showsErrors: true };
    expect((await run(['query', '--json', 'up'], { ...world, screen: terminal })).stderr).toBe('');
    const piped = { ...terminal, interactive: false };
    expect((await run(['query', '--json', 'up'], { ...world, screen: piped })).stderr).toContain('No answer');
  });

  it('shows a long list of names shortened', async () => {
    const members = Array.from({ length: 30 }, (_, i) => member(`n${i + 10}`));
    const client = { members: async () => members, query: async () => streamOf([]) };
    expect((await run(['query', 'up'], { client, screen: { showsErrors: true } })).stderr).toMatch(
      /^No answer from: n10, .*, n29 and 10 more\n/,
    );
  });

  it('refuses a bad expression before anything is sent', async () => {
    expect(await run(['query', '-tag', 'role=[', 'up'], cluster())).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(
        /^Error sending query: invalid regular expression in -tag role=\[: .+\n$/,
      ),
    });
  });
});

describe('query --group', () => {
  const answers = cluster(response('b', 'v2\n'), ack('b'), response('a', 'v1'), response('c', 'v2'));

  it('shows equal answers once, the most frequent first, whether a newline ends them or not', async () => {
    expect((await run(['query', '--group', 'version'], answers)).stdout).toBe(
      "Query 'version' dispatched\n\n2 nodes (b, c):\n    v2\n\n1 node (a):\n    v1\n",
    );
  });

  it('reports when no member answered', async () => {
    expect((await run(['query', '--group', 'version'], cluster())).stdout).toBe(
      "Query 'version' dispatched\n\nNobody answered.\n",
    );
  });

  it('as JSON has counts, names and who is missing', async () => {
    expect(JSON.parse((await run(['query', '--group', '--json', 'version'], answers)).stdout)).toEqual({
      Acks: ['b'],
      Groups: [
        { Count: 2, From: ['b', 'c'], Payload: 'v2\n' },
        { Count: 1, From: ['a'], Payload: 'v1' },
      ],
      Missing: [],
      Failed: [],
    });
  });
});

describe('query -format=jsonl', () => {
  it('prints one line for each record and one at the end, with binary data as base64', async () => {
    const { stdout } = await run(
      ['query', '-format=jsonl', 'x'],
      cluster(ack('a'), response('a', '<\n'), response('b', Uint8Array.of(0xff))),
    );
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { type: 'ack', from: 'a' },
      { type: 'response', from: 'a', payload: '<\n' },
      { type: 'response', from: 'b', payload_base64: '/w==' },
      { type: 'done', acks: 1, responses: 2, missing: [], failed: [] },
    ]);
  });
});

describe('an answer reports failure', () => {
  it.each([
    ['ERROR: no space', true],
    ['error', true],
    ['  Failed\nmore', true],
    ['CRITICAL - load 12', true],
    ['{"ok": false}', true],
    ['{"error": "no space"}', true],
    ['{"error": {"code": 1}}', true],
    ['', false],
    ['ok', false],
    ['failed 0 of 7', false],
    ['errors: 0', false],
    ['all well\nERROR: in the log', false],
    ['{"ok": true, "error": null}', false],
    ['{"error": ""}', false],
    ['{"error": []}', false],
    ['{"error": 0}', false],
    ['{"error": {}}', true],
    ['{"error": ["full"]}', true],
    ['{"error": 2}', true],
    ['{"ok": fals', false],
    ['[{"ok": false}]', false],
  ])('%j: %s', (text, expected) => {
    expect(reportsFailure(Buffer.from(text))).toBe(expected);
  });
});

describe('the targets of a query', () => {
  const asked = (nodes: string[], tags: Record<string, string>) => [
    ...queryTargets(MEMBERS, { filterNodes: nodes, filterTags: new Map(Object.entries(tags)) }),
  ];

  it.each([
    [[], {}, ['a', 'b']],
    [[], { role: 'e' }, ['a']],
    [[], { role: '^$' }, ['b']],
    [['a', 'ghost'], {}, ['a', 'ghost']],
    [['a', 'b', 'ghost'], { role: 'web' }, ['a', 'ghost']],
  ])('%j %j: %j', (nodes, tags, names) => {
    expect(asked(nodes, tags as Record<string, string>)).toEqual(names);
  });
});

it('query --strict asks for stopped members, and lists those that are expected back and not ephemeral', async () => {
  const stopped = (name: string, tags = new Map()) =>
    member(name, { status: 'left', expectedBack: true, tags });
  const away = [stopped('z'), stopped('y'), stopped('x', new Map([['reeve.ephemeral', '1']]))];
  const { client } = cluster(response('a', 'ok'), response('b', 'ok'));
  const membersFiltered = async ({ absent }) => [...MEMBERS, ...(absent ? away : [])];
  const { code, stderr } = await run(['query', '--strict', 'up'], { client: { ...client, membersFiltered } });
  expect([code, stderr]).toEqual([4, expect.stringMatching(/1 failed.*: c\n.*2 stopped.*: y, z\n$/)]);
});

describe('the follow-up of a query', () => {
  const ended = (more = {}) => ({ type: 'silent', names: [], reasons: new Map(), ...more });

  it.each([
    ['with -strict', ['-strict', 'up'], {}, true],
    ['on a terminal', ['up'], { screen: { interactive: true, showsErrors: true } }, true],
    ['in a script without -strict', ['up'], {}, true],
    ['under the name serf', ['-strict', 'up'], { program: 'serf' }, false],
  ])('is requested %s: %j %j %s', async (_when, words, world, expected) => {
    const requests = [];
    const query = async (request) => requests.push(request) && streamOf([]);
    await run(['query', ...words], { ...world, client: { members: async () => [member('a')], query } });
    expect(requests.map(({ followsUp }) => followsUp === true)).toEqual([expected]);
  });

  it('groups the members by their reasons, below the list of missing members', async () => {
    const reasons = new Map(Object.entries({ a: 'slow', b: 'slow\nfailed\u001b[2J' }));
    const members = ['a', 'b', 'serf'].map((name) => member(name));
    const { code, stderr } = await run(['query', '-strict', 'up'], clusterOf(members, ended({ reasons })));
    expect(code).toBe(4);
    expect(stderr).toMatch(/^No answer from: a, b, serf\n {2}a, b: slow\n {2}b: failed.*\n$/);
    expect(stderr).not.toContain('\u001b');
  });

  it.each([
    [['-strict'], true, 4],
    [['-strict', '-node=a'], true, 0],
    [['-strict'], false, 0],
    [[], true, 4],
  ])(
    'with %j, if awaiting the first join is %s, prints the response and exits %i',
    async (words, awaitsJoin, code) => {
      const world = clusterOf([member('a')], response('a', 'fine'), ended({ awaitsJoin }));
      const result = await run(['query', ...words, 'up'], world);
      expect([result.code, result.stderr.includes('has not reached its cluster')]).toEqual([
        code,
        code === 4,
      ]);
      expect(result.stdout).toContain('fine');
    },
  );
});
