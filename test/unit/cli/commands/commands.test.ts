import { describe, expect, it, vi } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { member, run } from '../fake-context.ts';

const remote = (text: string) => Promise.reject(new CodedError('ERR_RPC_REMOTE', text));

describe('members', () => {
  const members = [
    member('a', {
      tags: new Map([
        ['role', 'web'],
        ['dc', 'e"<st'],
      ]),
    }),
    member('b2', { addr: Buffer.from(`${'00'.repeat(15)}01`, 'hex'), port: 7, status: 'failed' }),
  ];
  const client = { membersFiltered: async () => members };

  it('prints columns with sorted tags in text format', async () => {
    expect(await run(['members'], { client })).toEqual({
      code: 0,
      stdout: 'a   127.0.0.1:7946  alive   dc=e"<st,role=web\nb2  [::1]:7         failed\n',
      stderr: '',
      closed: 1,
    });
  });

  it('-detailed adds the protocol versions', async () => {
    const { stdout } = await run(['members', '-detailed'], {
      client: { membersFiltered: async () => [member('a')] },
    });
    expect(stdout).toBe(
      'a  127.0.0.1:7946  alive    Protocol Version: 5  Available Protocol Range: [2, 5]\n',
    );
  });

  it.each([[['-format=json']], [['-format', 'json']], [['--json']]])('%j prints JSON', async (flags) => {
    const { stdout } = await run(['members', ...flags], { client });
    expect(stdout.split('\n').slice(0, 10)).toEqual([
      '{',
      '  "members": [',
      '    {',
      '      "name": "a",',
      '      "addr": "127.0.0.1:7946",',
      '      "port": 7946,',
      '      "tags": {',
      '        "dc": "e\\"\\u003cst",',
      '        "role": "web"',
      '      },',
    ]);
    expect(JSON.parse(stdout).members[1]).toEqual({
      name: 'b2',
      addr: '[::1]:7',
      port: 7,
      tags: {},
      status: 'failed',
      protocol: { max: 5, min: 2, version: 5 },
    });
  });

  it('an empty list is an empty line as text and null as JSON', async () => {
    const none = { membersFiltered: async () => [] };
    expect((await run(['members'], { client: none })).stdout).toBe('\n');
    expect((await run(['members', '--json'], { client: none })).stdout).toBe('{\n  "members": null\n}\n');
  });

  it('forwards the filters, and converts -role to a tag with a deprecation warning', async () => {
    const membersFiltered = vi.fn(async () => []);
    const { stdout } = await run(
      ['members', '-name=n.*', '-status', 'alive', '-tag', 'a=b=c', '-tag=d=', '-role=web'],
      { client: { membersFiltered } },
    );
    expect(stdout).toBe("Deprecation warning: 'Role' has been replaced with 'Tags'\n\n");
    const tags = new Map([
      ['a', 'b=c'],
      ['d', ''],
      ['role', 'web'],
    ]);
    expect(membersFiltered).toHaveBeenCalledWith(
      { name: 'n.*', status: 'alive', tags },
      expect.any(Function),
    );
  });

  it.each(['foo', '=bar', ''])('-tag %j is refused', async (tag) => {
    expect(await run(['members', `-tag=${tag}`])).toMatchObject({
      code: 1,
      stdout: '',
      stderr: `Error: Invalid tag: '${tag}'\n`,
      closed: 0,
    });
  });

  it('an unknown format is refused', async () => {
    expect(await run(['members', '-format=xml'], { client })).toMatchObject({
      code: 1,
      stdout: '',
      stderr: 'Encoding error: Invalid output format "xml"\n',
    });
  });

  it('suggests -rpc-auth if the agent requires authentication', async () => {
    const outcome = await run(['members'], {
      client: { membersFiltered: () => remote('Authentication required') },
    });
    expect(outcome).toMatchObject({ code: 1, stdout: '', closed: 1 });
    expect(outcome.stderr).toMatch(/^Error retrieving members: Authentication required; .*-rpc-auth/);
  });

  it('prints warnings that the list may be wrong on stderr, separate from the output', async () => {
    const text = 'this node has received no gossip since 14:02';
    const membersFiltered: AgentClient['membersFiltered'] = async (_filter, onWarning) => {
      onWarning?.(text);
      return [member('a')];
    };
    const { stdout, stderr } = await run(['members'], { client: { membersFiltered } });
    expect([stdout.trim(), stderr]).toEqual([expect.stringMatching(/^a .*alive$/), `Warning: ${text}\n`]);
  });

  it('a name made of digits stays a string', async () => {
    const membersFiltered = vi.fn(async () => []);
    await run(['members', '-name=007', '-status=1e3'], { client: { membersFiltered } });
    expect(membersFiltered).toHaveBeenCalledWith(
      { name: '007', status: '1e3', tags: new Map() },
      expect.any(Function),
    );
  });
});

describe('event', () => {
  it.each([
    [{}, 'Warning: not joined.\n'],
    [{ env: { SERF_EVENT: 'user' } }, ''],
    [{ program: 'serf' }, ''],
  ])("shows the agent's warning only to an operator: %j", async (caller, stderr) => {
    const event = async (_name, _payload, _coalesce, warn) => warn?.('not joined');
    expect(await run(['event', 'deploy'], { client: { event }, ...caller })).toMatchObject({
      code: 0,
      stderr,
    });
  });

  it('without payload sends nil', async () => {
    const event = vi.fn(async () => undefined);
    expect(await run(['event', 'deploy'], { client: { event } })).toMatchObject({
      code: 0,
      stdout: "Event 'deploy' dispatched! Coalescing enabled: false\n",
    });
    expect(event).toHaveBeenCalledWith('deploy', null, false, expect.any(Function));
  });

  it.each([
    [[], true],
    [['-coalesce=false'], false],
  ])("keeps Serf's default under the name serf: %j", async (flags, coalesce) => {
    const event = vi.fn(async () => undefined);
    await run(['event', ...flags, 'deploy'], { client: { event }, program: 'serf' });
    expect(event).toHaveBeenCalledWith('deploy', null, coalesce, undefined);
  });

  it.each([
    [['-coalesce=false', 'deploy', 'v2'], 'deploy', 'v2', false],
    [['-coalesce', 'deploy', 'v2'], 'deploy', 'v2', true],
    [['deploy', ''], 'deploy', '', false],
    [['deploy', '-coalesce=false'], 'deploy', '-coalesce=false', false],
    [['--', '-deploy', '--'], '-deploy', '--', false],
    [['deploy', '0x10'], 'deploy', '0x10', false],
    [['7', 'größe "x"'], '7', 'größe "x"', false],
    [['deploy', "'quoted'"], 'deploy', "'quoted'", false],
    [['deploy', '--no-coalesce'], 'deploy', '--no-coalesce', false],
  ])('parses the name, the payload and the coalesce flag from %j', async (words, name, payload, coalesce) => {
    const event = vi.fn(async () => undefined);
    await run(['event', ...words], { client: { event } });
    expect(event).toHaveBeenCalledWith(name, Buffer.from(payload), coalesce, expect.any(Function));
  });

  it.each([
    [[], 'An event name must be specified.'],
    [['a', 'b', 'c'], 'Too many command line arguments. Only a name and payload must be specified.'],
  ])('%j is a usage error: message on stderr, help on stdout', async (words, message) => {
    const outcome = await run(['event', ...words]);
    expect(outcome).toMatchObject({ code: 1, stderr: `${message}\n`, closed: 0 });
    expect(outcome.stdout).toMatch(/^Usage: reeve event /);
  });

  it("the agent's refusal is shown", async () => {
    const text = 'user event exceeds configured limit of 512 bytes before encoding';
    expect(await run(['event', 'x'], { client: { event: () => remote(text) } })).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(`^Error sending event: ${text}; .*user_event_size_limit.*jobs`),
    });
  });
});

describe('join, leave, force-leave, tags, info', () => {
  it('join reports the number of contacted nodes', async () => {
    const join = vi.fn(async () => 2);
    expect(await run(['join', '-replay', 'a', 'b:1'], { client: { join } })).toMatchObject({
      code: 0,
      stdout: 'Successfully joined cluster by contacting 2 nodes.\n',
    });
    expect(join).toHaveBeenCalledWith(['a', 'b:1'], true, expect.any(Function), true);
  });

  it('join without an address is a usage error', async () => {
    expect(await run(['join'])).toMatchObject({
      code: 1,
      stderr: 'At least one address to join must be specified.\n',
    });
  });

  it('a failed join shows the reason', async () => {
    const client = { join: () => remote('1 error occurred:\n\t* x\n\n') };
    expect(await run(['join', 'a'], { client })).toMatchObject({
      code: 1,
      stdout: '',
      stderr: 'Error joining the cluster: 1 error occurred:\n\t* x\n\n\n',
    });
  });

  it('a failed join also shows the fix if the cause is known', async () => {
    const client = { join: () => remote('1 error occurred:\n\t* a: connection refused\n\n') };
    expect((await run(['join', 'a'], { client })).stderr).toBe(
      'Error joining the cluster: 1 error occurred:\n\t* a: connection refused\n' +
        'Nothing listens on that port: start the agent there, or give its gossip port as HOST:PORT.\n',
    );
  });

  it("a join fails if another member has this node's name", async () => {
    const join = async (_to: unknown, _replay: unknown, onWarning: (text: string) => void) => {
      onWarning("the name 'x' is taken");
      return 1;
    };
    expect(await run(['join', 'a'], { client: { join } })).toMatchObject({
      code: 1,
      stdout: '',
      stderr: "Error joining the cluster: contacted 1 nodes, but the name 'x' is taken.\n",
    });
  });

  it('leave waits until the graceful leave is complete', async () => {
    const impact = { node: 'a', voter: [], possible_voter: [], last_candidate: [] };
    const client = { leave: async () => undefined, call: async () => impact as never };
    expect(await run(['leave'], { client })).toEqual({
      code: 0,
      stdout: 'Graceful leave complete\n',
      stderr: '',
      closed: 1,
    });
  });

  it.each([
    [['failed'], /no member receives the leave.*On another.*reeve force-leave self/],
    [['failed', 'alive'], /^$/],
    [['left'], /^$/],
    [['stopped'], /cannot reach stopped and has no live peer/],
  ])('leave with the peers %j warns with %s', async (statuses, warning) => {
    const members = async () => [
      member('self'),
      ...statuses.map((status) =>
        member(status, status === 'stopped' ? { status: 'left', expectedBack: true } : { status }),
      ),
    ];
    const client = { members, leave: async () => undefined, call: () => remote('Unsupported command') };
    expect(await run(['leave'], { client })).toMatchObject({
      code: 0,
      stdout: 'Graceful leave complete\n',
      stderr: expect.stringMatching(warning),
    });
  });

  it('leave names the affected duties on stderr, and still leaves', async () => {
    const impact = { node: 'web1', voter: ['vip'], possible_voter: ['db'], last_candidate: ['cron'] };
    const client = { leave: async () => undefined, call: async () => impact as never };
    expect(await run(['leave'], { client })).toMatchObject({
      code: 0,
      stdout: 'Graceful leave complete\n',
      stderr: expect.stringMatching(
        /'vip' loses its voter web1.*\n.*'db' may lose.*\n.*'cron' loses its last/,
      ),
    });
  });

  it('leave connects again if the agent does not report the affected duties', async () => {
    const client = {
      leave: async () => undefined,
      call: () => Promise.reject(new Error('Unsupported command')),
    };
    const stdout = 'Graceful leave complete\n';
    expect(await run(['leave'], { client })).toEqual({ code: 0, stdout, stderr: '', closed: 2 });
  });

  it('serf leave sends only the request that Serf sends', async () => {
    const client = { leave: vi.fn(async () => undefined), call: vi.fn() };
    expect((await run(['leave'], { client, program: 'serf' })).code).toBe(0);
    expect([client.leave.mock.calls, client.call.mock.calls]).toEqual([[[undefined]], []]);
  });

  it('force-leave prints nothing on success', async () => {
    const forceLeave = vi.fn(async () => undefined);
    const client = { forceLeave, membersFiltered: async () => [member('db3', { status: 'failed' })] };
    expect(await run(['force-leave', '-prune', 'db3'], { client })).toMatchObject({
      code: 0,
      stdout: '',
      stderr: '',
    });
    expect(forceLeave).toHaveBeenCalledWith('db3', true);
  });

  it('force-leave of a live member warns, also without a terminal, and exits with 0', async () => {
    const client = { forceLeave: async () => undefined, membersFiltered: async () => [member('web3')] };
    expect(await run(['force-leave', 'web3'], { client })).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringContaining("'web3' is alive, so force-leave has no lasting effect"),
    });
  });

  it('force-leave reports an unknown name and suggests a similar name', async () => {
    const client = { forceLeave: async () => undefined, membersFiltered: async () => [member('web3')] };
    expect(await run(['force-leave', 'wbe3'], { client })).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringMatching(
        /^No member is called 'wbe3'\. If the agent was looking .* Did you mean 'web3'\?/,
      ),
    });
  });

  it.each([
    [['leave', 'web1'], "to remove web1 after it has failed, run 'reeve force-leave web1'"],
    [['tags', '-set', 'a=1', 'b=2'], 'but got: b=2; write -set or -delete before each tag'],
    [['keys', '-list', 'x'], "'keys' takes no arguments"],
  ])('%j is rejected, because an argument would be ignored', async (words, message) => {
    const outcome = await run(words);
    expect(outcome).toMatchObject({ code: 1, closed: 0, stderr: expect.stringContaining(message) });
  });

  it('read-only commands ignore extra arguments as Serf does, and warn', async () => {
    const client = { membersFiltered: async () => [member('a')] };
    const plain = await run(['members'], { client });
    expect(await run(['members', 'web1'], { client, program: 'serf' })).toEqual(plain);
    const { stderr } = await run(['members', 'web1'], { client });
    expect(stderr).toContain("'members' takes no arguments: ignored web1");
  });

  it.each([[[]], [['a', 'b']], [['a', '-x']]])('force-leave %j is a usage error', async (words) => {
    expect(await run(['force-leave', ...words])).toMatchObject({
      code: 1,
      stderr: `A node name must be specified to force leave.${words.length > 1 ? ' The command takes one name.' : ''}\n`,
      closed: 0,
    });
  });

  it('tags sets and deletes in one call', async () => {
    const updateTags = vi.fn(async () => undefined);
    expect(
      await run(['tags', '-set', 'a=1', '-set=b=', '-delete', 'c', '-delete=d'], { client: { updateTags } }),
    ).toMatchObject({ code: 0, stdout: 'Successfully updated agent tags\n' });
    expect(updateTags).toHaveBeenCalledWith(
      new Map([
        ['a', '1'],
        ['b', ''],
      ]),
      ['c', 'd'],
    );
  });

  it('tags warns about a tag that other members would treat as a duty', async () => {
    const client = { updateTags: async () => undefined };
    const { code, stderr } = await run(['tags', '-set', 'duty.vip=1'], { client });
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^Warning: tags reserved for duties were set manually: 'duty\.vip'\./),
    ]);
    expect((await run(['tags', '-delete', 'duty.vip'], { client })).stderr).toBe('');
  });

  it('tags without flags prints its help and exits with 1', async () => {
    const outcome = await run(['tags']);
    expect(outcome.code).toBe(1);
    expect(outcome.stdout).toMatch(/^Usage: reeve tags/);
  });

  const stats = async () =>
    new Map([
      [
        'serf',
        new Map([
          ['members', '3'],
          ['failed', '0'],
        ]),
      ],
      ['agent', new Map([['name', 'a']])],
      ['tags', new Map<string, string>()],
    ]);

  it('info as text is sorted and has no trailing spaces', async () => {
    expect((await run(['info'], { client: { stats } })).stdout).toBe(
      'agent:\n\tname = a\nserf:\n\tfailed = 0\n\tmembers = 3\ntags:\n',
    );
  });

  it('info prints the same fields as JSON', async () => {
    expect((await run(['info', '--json'], { client: { stats } })).stdout).toBe(
      '{\n  "agent": {\n    "name": "a"\n  },\n  "serf": {\n    "failed": "0",\n    "members": "3"\n  },\n  "tags": {}\n}\n',
    );
  });
});

describe('keygen', () => {
  it('prints 32 random bytes in base64', async () => {
    const [first, second] = [await run(['keygen']), await run(['keygen'])];
    expect(Buffer.from(first.stdout.trim(), 'base64')).toHaveLength(32);
    expect(first.stdout).toMatch(/^[A-Za-z0-9+/]{43}=\n$/);
    expect(first.stdout).not.toBe(second.stdout);
  });
});

describe('keys', () => {
  const report = {
    messages: new Map(),
    keys: new Map(),
    primaryKeys: new Map(),
    numNodes: 3,
    numErr: 0,
    numResp: 3,
  };

  it('-list --json prints one object, after a failure too', async () => {
    const found = { ...report, keys: new Map([['b==', 3]]), messages: new Map([['n', 'locked']]) };
    const fields = { keys: { 'b==': 3 }, nodes: 3, responses: 3, errors: 0, messages: { n: 'locked' } };
    const good = await run(['keys', '-list', '--json'], { client: { keys: async () => found } });
    expect(good).toMatchObject({ code: 0, stderr: '' });
    expect(JSON.parse(good.stdout)).toEqual(fields);
    const failing = { keys: async () => ({ ...found, error: '1/3 nodes reported failure' }) };
    const bad = await run(['keys', '-list', '--json'], { client: failing });
    expect(bad).toMatchObject({ code: 1, stderr: expect.stringContaining('1/3 nodes reported failure') });
    expect(JSON.parse(bad.stdout)).toEqual(fields);
    expect(await run(['keys', '-use=k', '--json'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('-format=json requires -list.\n'),
    });
  });

  it('-list shows each key with its count', async () => {
    const keys = vi.fn(async () => ({
      ...report,
      keys: new Map([
        ['b==', 3],
        ['aaaa==', 1],
      ]),
    }));
    expect((await run(['keys', '-list'], { client: { keys } })).stdout).toBe(
      '==> Asking all members for installed keys...\n==> Keys gathered, listing cluster keys...\n\naaaa==  [1/3]\nb==     [3/3]\n',
    );
    expect(keys).toHaveBeenCalledWith({ action: 'list', key: '' });
  });

  it.each([
    ['install', '==> Installing key on all members...\n==> Successfully installed key!\n'],
    ['use', '==> Changing primary key on all members...\n==> Successfully changed primary key!\n'],
    ['remove', '==> Removing key on all members...\n==> Successfully removed key!\n'],
  ])('-%s sends the key to the agent and reports success', async (action, stdout) => {
    const keys = vi.fn(async () => report);
    expect(await run(['keys', `-${action}=k==`], { client: { keys } })).toMatchObject({ code: 0, stdout });
    expect(keys).toHaveBeenCalledWith({ action, key: 'k==' });
  });

  it('-remove -force overrides the guard; -force alone is an error', async () => {
    const keys = vi.fn(async () => report);
    await run(['keys', '-remove=k==', '-force'], { client: { keys } });
    expect(keys).toHaveBeenCalledWith({ action: 'remove', key: 'k==', force: true });
    const wrong = await run(['keys', '-use=k==', '-force'], { client: { keys } });
    expect(wrong).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('-force requires -remove or -rotate.'),
    });
    expect(keys).toHaveBeenCalledTimes(1);
  });

  it.each([
    ['reeve', true, expect.stringMatching(/^warning: web2 is absent .* repeat -install before -use\.\n$/)],
    ['reeve', false, ''],
    ['serf', true, ''],
  ])(
    '-install as %s names an absent member if it is expected back (%s)',
    async (program, expectedBack, stderr) => {
      const client = {
        keys: async () => report,
        membersFiltered: async () => [{ name: 'web2', expectedBack }],
      };
      const stdout = '==> Installing key on all members...\n==> Successfully installed key!\n';
      expect(await run(['keys', '-install=k=='], { client, program })).toMatchObject({
        code: 0,
        stdout,
        stderr,
      });
    },
  );

  it('-install on a lone agent that remembers no peer warns that only it has the key', async () => {
    const client = {
      keys: async () => ({ ...report, numNodes: 1, numResp: 1 }),
      membersFiltered: async () => [{ name: 'web1', status: 'alive' }],
    };
    const { stderr } = await run(['keys', '-install=k=='], { client });
    expect(stderr).toMatch(/^warning: only this member has the key\. .* repeat -install before -use\.\n$/);
  });

  it('-install on a lone agent names a stopped Serf peer', async () => {
    const client = {
      keys: async () => ({ ...report, numNodes: 1, numResp: 1 }),
      membersFiltered: async () => [
        { name: 'web1', status: 'alive' },
        { name: 'web2', status: 'left' },
      ],
    };
    const { stderr } = await run(['keys', '-install=k=='], { client });
    expect(stderr).toMatch(/^warning: web2 is absent, .* repeat -install before -use\.\n$/);
  });

  it('messages from members on success are printed as warnings on stderr', async () => {
    const messages = new Map([['b', 'truncated']]);
    const keys = async () => ({ ...report, messages });
    const client = { keys, membersFiltered: async () => [] };
    expect(await run(['keys', '-install=k=='], { client })).toMatchObject({
      code: 0,
      stdout: '==> Installing key on all members...\n==> Successfully installed key!\n',
      stderr: 'warning: b: truncated\n',
    });
  });

  it('a failure lists the nodes on stderr and exits with 1', async () => {
    const messages = new Map([
      ['node2', 'm2'],
      ['b', 'm1'],
    ]);
    const keys = async () => ({ ...report, messages, error: '2/3 nodes reported failure' });
    expect(await run(['keys', '-list'], { client: { keys } })).toMatchObject({
      code: 1,
      stdout: '==> Asking all members for installed keys...\n',
      stderr:
        'failed:  b      m1\nfailed:  node2  m2\n\nFailed to gather member keys: 2/3 nodes reported failure\n',
    });
  });

  it('a failure without member messages prints only the error', async () => {
    const keys = async () => ({ ...report, error: 'bad' });
    expect(
      (await run(['keys', '-use=x'], { client: { keys, membersFiltered: async () => [] } })).stderr,
    ).toBe('\nError changing primary key: bad\n');
  });

  it('requires exactly one action', async () => {
    expect(await run(['keys', '-list', '-use=x'])).toMatchObject({
      code: 1,
      stdout: '',
      stderr: 'Only one of -install, -use, -remove, or -list allowed\n',
    });
    expect((await run(['keys'])).code).toBe(1);
  });
});

describe('rtt', () => {
  const at = (vec: readonly number[], height = 0, adjustment = 0) => ({ vec, error: 1, height, adjustment });

  it.each([
    ['distance and heights', at([0, 0.003], 0.001), at([0.004, 0], 0.002), '8.000'],
    ['adjustments', at([0, 0.003], 0, -0.001), at([0.004, 0], 0, -0.001), '3.000'],
    ['no adjustments if they would make the estimate negative', at([0.001], 0, -1), at([0]), '1.000'],
  ])('adds %s', async (_title, a, b, ms) => {
    const coordinate = async (node: string) => (node === 'a' ? a : b);
    expect((await run(['rtt', 'a', 'b'], { client: { coordinate } })).stdout).toBe(
      `Estimated a <-> b rtt: ${ms} ms\n`,
    );
  });

  it('prints both names and the time in milliseconds as JSON', async () => {
    const client = { coordinate: async (node: string) => (node === 'a' ? at([0.0005]) : at([0])) };
    expect(JSON.parse((await run(['rtt', '--json', 'a', 'b'], { client })).stdout)).toEqual({
      nodes: ['a', 'b'],
      rtt_ms: 0.5,
    });
  });

  it('uses the local agent as the second node by default', async () => {
    const client = {
      coordinate: async () => at([0], 0.0005),
      stats: async () => new Map([['agent', new Map([['name', 'me']])]]),
    };
    expect((await run(['rtt', 'b'], { client })).stdout).toBe('Estimated b <-> me rtt: 1.000 ms\n');
  });

  it('an unknown node is an error', async () => {
    expect(await run(['rtt', 'a', 'zzz'], { client: { coordinate: async () => undefined } })).toMatchObject({
      code: 1,
      stderr: 'Could not find a coordinate for node "a"\n',
    });
  });

  it.each([[[]], [['a', 'b', 'c']]])('%j is a usage error', async (words) => {
    expect(await run(['rtt', ...words])).toMatchObject({
      code: 1,
      stderr: 'One or two node names must be specified\n',
    });
  });
});

it.each([true, false])(
  'token makes the agent accept joins unless a renamed host awaits its cluster (%s)',
  async (hasPeersSetAside) => {
    const keys = [Buffer.alloc(32).toString('base64')];
    const call = vi.fn(async () => ({ keys, label: '', addresses: ['10.0.0.1:7946'], hasPeersSetAside }));
    expect((await run(['token'], { client: { call } })).code).toBe(0);
    expect(call.mock.calls.flat().includes('accept-joins')).toBe(!hasPeersSetAside);
  },
);
