import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { ipBytes } from '../../../../../src/base/address.ts';
import { processesHere } from '../../../../../src/system/programs/local-agents.ts';
import { sleep } from '../../../../../src/system/timers.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { needs } from '../../../../support/machine.ts';
import { member, run } from '../../fake-context.ts';

vi.mock('../../../../../src/system/programs/local-agents.ts', async (original) => ({
  ...(await original()),
  processesHere: vi.fn(),
}));
vi.mock('../../../../../src/system/systemd/service-record.ts', async (original) => ({
  ...(await original()),
  readServiceRecord: () => ({ rpcAddress: '', rpcAuth: '' }),
}));
vi.mock('../../../../../src/system/timers.ts', async (original) => ({
  ...(await original()),
  sleep: vi.fn(),
}));

const web = (name: string, ip: string, status = 'alive', tags = {}) =>
  member(name, { addr: ipBytes(ip), status, tags: new Map(Object.entries({ role: 'web', ...tags })) });
const backend = (name: string) => `backend ${name}\n  server web1 10.0.0.1:80\n`;
const block = (lines = '') => `# BEGIN reeve haproxy\n${lines}\n# END reeve haproxy\n`;

/** A load balancer whose agent lists web1. It lists `others` only if asked for absent members. */
function balancer(text: string, others = [web('web2', '10.0.0.2', 'left')], name = 'haproxy') {
  const folder = folderOfTest();
  const [target, flag] = [`${folder}/lb.cfg`, `-config-dir=${folder}/conf`];
  writeFileSync(target, text);
  vi.mocked(processesHere).mockReturnValue([
    { pid: 2, words: ['reeve', 'run', flag], directory: '/', isUnit: true },
  ]);
  const client = {
    stats: async () => new Map(),
    membersFiltered: async ({ absent }) => [web('web1', '10.0.0.1'), ...(absent ? others : [])],
    call: async () => ({ settings: [], services: [] }),
  };
  const recipe = async (action: string, ...words: string[]) => {
    const outcome = await run(['recipe', action, name, flag, ...words], { client });
    expect(outcome.code, outcome.stderr).toBe(0);
    return outcome;
  };
  const options = ['-json', '-force', `-target=${target}`];
  if (name === 'haproxy') options.push('-set=check=true {staged}');
  if (name === 'haproxy' && !text.includes('stats socket')) options.push('-set=reload=');
  return {
    target,
    usesScript: (one: string) => readFileSync(`${folder}/conf/${one}.json`, 'utf8').includes(`/${one}.sh`),
    add: async (...words: string[]) =>
      JSON.parse((await recipe('add', ...options, ...words)).stdout).warnings,
    addErrors: async (...words: string[]) => (await recipe('add', ...options, ...words)).stderr,
    remove: async (...words: string[]) => (await recipe('remove', '-dry-run', ...words)).stderr,
  };
}

describe('recipe add', () => {
  it.each([
    ['-tag=role=wbe', /no live member matches.*'reeve members'/],
    ['-set=provides=api', /no live member matches.*'reeve services'/],
    ['-tag=role=web', /^$/],
  ])('with %s, warns only if no member matches', async (flag, stderr) => {
    expect(await balancer('').addErrors(flag)).toMatch(stderr);
  });

  it('expects no match on the first host of a recipe that selects its own duty', async () => {
    expect(await balancer('', [], 'redis').addErrors('-dry-run')).not.toContain('no live member');
  });

  it('warns of another backend with the same members, until that is adopted too', async () => {
    const { add } = balancer(backend('web') + backend('api'));
    expect(await add()).toEqual([expect.stringMatching(/backend api.* not adopted.* web1/)]);
    expect(await add('-name=api', '-set=backend=api')).toBeUndefined();
  });

  it.each([
    ['global', 8080, true],
    ['local', 8080, true],
    ['none', 8080, false],
    ['global', 80, false],
  ])('with the server state %s, warns once that HAProxy ignores port %i: %s', async (state, port, warns) => {
    const other = (name: string) => `backend ${name}\n  server db 10.0.0.9:5432\n`;
    const { add } = balancer(
      `defaults\n  load-server-state-from-file ${state}\n${other('a')}${backend('web')}${other('z')}`,
    );
    await add();
    const warnings = async () =>
      ((await add(`-set=port=${port}`)) ?? []).filter((one) => one.includes('state file'));
    expect(await warnings()).toEqual(warns ? [expect.stringMatching(/set server web\/.* 8080/)] : []);
    expect(await warnings()).toEqual([]);
  });
});

describe(
  "recipe add, if another recipe in the file uses HAProxy's socket",
  needs({ program: 'perl' }),
  () => {
    const FILE = `global
  stats socket /run/s level admin
backend web
  option httpchk
  server web1 10.0.0.1:80 check
backend tls
  server web1 10.0.0.1:443 check
`;
    const TLS = ['-name=tls', '-set=backend=tls'];
    const MANUAL = expect.stringMatching(/the recipe 'haproxy'.*set on the socket/);

    it('uses the script for a plain backend, also when repeated, and warns of lost manual settings', async () => {
      const { add, usesScript } = balancer(FILE);
      await add();
      expect([await add(...TLS), usesScript('tls')]).toEqual([[MANUAL], true]);
      expect([await add(...TLS), usesScript('tls')]).toEqual([[MANUAL], true]);
    });

    it.each([
      ['an installed recipe', TLS, 'tls'],
      ['a generated backend', ['-name=new', '-set=backend=new', '-set=bind='], 'new'],
    ])(
      'keeps the reload command of %s, and warns until it has the advised one',
      async (_kind, words, name) => {
        const { add, usesScript } = balancer(FILE);
        await add(...TLS);
        await add();
        const [warning] = await add(...words);
        expect([warning, usesScript(name)]).toEqual([
          expect.stringMatching(/affects.*recipe 'haproxy'/),
          false,
        ]);
        const reload = /-set reload='(.+?)'/.exec(warning)![1];
        const left = await add(...words, `-set=reload=${reload}`);
        expect([left, usesScript(name)]).toEqual([[MANUAL], true]);
      },
    );
  },
);

describe.each([true, false])('recipe add (terminal: %s)', (isTerminal) => {
  async function add(...words: string[]) {
    const folder = folderOfTest();
    let secondsBeforeWrite = 0;
    vi.mocked(processesHere).mockReturnValue([]);
    vi.mocked(sleep).mockImplementation(async () => {
      if (!existsSync(`${folder}/conf`)) secondsBeforeWrite += 1;
    });
    const outcome = await run(
      ['recipe', 'add', 'hosts', `-config-dir=${folder}/conf`, `-target=${folder}/hosts`, ...words],
      { screen: { interactive: isTerminal, showsErrors: isTerminal } },
    );
    expect(outcome.code, outcome.stderr).toBe(0);
    return { ...outcome, secondsBeforeWrite };
  }

  it.each([true, false])('warns of a second value for a tag (dry run: %s)', async (isDryRun) => {
    const { stderr, secondsBeforeWrite } = await add(
      '-tag=role=web',
      '-tag=role=api',
      `-dry-run=${isDryRun}`,
    );
    expect(stderr).toContain("-tag 'role=web|api'");
    expect(secondsBeforeWrite).toBe(isTerminal && !isDryRun ? 10 : 0);
  });

  it('does not warn of another key or an equal value', async () => {
    expect((await add('-tag=role=web', '-tag=dc=a', '-tag=role=web')).stderr).toBe('');
  });

  it('prints the shipped template of a dry run only to a pipe', async () => {
    const { stdout } = await add('-dry-run');
    expect(stdout).toContain('"renderers"');
    expect(stdout.includes('{% for')).toBe(!isTerminal);
  });
});

describe('recipe remove', () => {
  it.each([backend('web'), block()])(
    'omits a member that has left for good from the advice for %j',
    async (text) => {
      const { add, remove } = balancer(text, [
        { ...web('stopped', '10.0.0.2', 'left'), expectedBack: true },
        { ...web('departed', '10.0.0.3', 'left'), expectedBack: false },
      ]);
      await add();
      expect((await remove()).match(/10\.0\.0\.\d/g)).toEqual(['10.0.0.2']);
    },
  );

  it('names the absent and drained members that the remaining list lacks', async () => {
    const { add, remove, target } = balancer('', [
      web('failed', '10.0.0.2', 'failed'),
      web('drained', '10.0.0.3', 'alive', { maint: 'disk' }),
      web('shares-address', '10.0.0.1', 'left'),
      web('by-name', '10.0.0.4', 'failed'),
      web('by-ipv4', '10.0.0.22', 'failed'),
      web('by-ipv6', 'fd00::5', 'failed'),
      web('ephemeral', '10.0.0.6', 'failed', { 'reeve.ephemeral': '1' }),
      web('database', '10.0.0.7', 'failed', { role: 'db' }),
    ]);
    await add();
    writeFileSync(target, block('10.0.0.1:80 by-name:80 10.0.0.22:80 [fd00::5]:80 # drained'));
    expect((await remove()).match(/(?<=^ +)\S+/gm)).toEqual(['failed', 'drained', 'shares-address']);
  });

  it.each([
    ['haproxy', block(), ['-clean'], false],
    ['haproxy', 'global\n', [], false],
    ['prometheus', '[]', [], true],
  ])('of %s with the file %j and %j warns only if a list remains', async (name, text, flags, warns) => {
    const { add, remove, target } = balancer('', undefined, name);
    await add();
    writeFileSync(target, text);
    expect((await remove(...flags)).includes('web2')).toBe(warns);
  });

  it('prints the missing lines of an adopted backend, with or without -clean', async () => {
    const { add, remove } = balancer(backend('web'));
    await add();
    for (const flags of [[], ['-clean']]) expect(await remove(...flags)).toContain('server web2 10.0.0.2:80');
  });

  it.each([true, false])('without an agent warns only for an adopted backend (%s)', async (isAdopted) => {
    const { add, remove } = balancer(isAdopted ? backend('web') : block());
    await add();
    vi.mocked(processesHere).mockReturnValue([]);
    expect(await remove()).toMatch(isAdopted ? /no agent/ : /^$/);
  });
});
