import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { shown } from '../../../../../src/cli/commands/recipe/show.ts';
import { recipeDirectory } from '../../../../../src/cli/entry.ts';
import { cells } from '../../../../../src/cli/style.ts';
import { findRecipe, recipeNames } from '../../../../../src/recipes/find.ts';
import { needs } from '../../../../support/machine.ts';
import { scratch } from '../../../recipes/samples.ts';
import { run } from '../../fake-context.ts';

const files = scratch();
const conf = (): readonly string[] => ['-config-dir', files.path('conf')];
const add = (...words: readonly string[]) =>
  run(['recipe', 'add', 'hosts', ...conf(), '-target', files.path('hosts'), ...words]);

describe('recipe', () => {
  it.each(['add', 'list', 'remove', 'show', 'test'])('%s has help with examples', async (command) => {
    const { code, stdout } = await run(['recipe', command, '-h']);
    expect(code).toBe(0);
    expect(stdout).toMatch(new RegExp(`^Usage: reeve recipe ${command} .*\n[^]*\nExamples:`));
  });

  it.each([
    [['add'], "Give the name of a recipe; 'recipe list' shows the available recipes."],
    [['add', 'hosts', 'port=80'], "Too many arguments: 'port=80'. Use -set for recipe options."],
    [['add', 'hosts', '-set', 'port'], '-set port: write it as option=value, such as -set port=8080.'],
    [['add', 'hots'], "no recipe is called 'hots'; did you mean 'hosts'?"],
    [['add', 'hosts', '-set', 'tld=x'], "recipe hosts has no option 'tld'"],
    [['add', 'hosts', '-name', 'a/b'], "'a/b' is not a valid name"],
    [['show'], 'Give the name of a recipe'],
    [['test', '-update'], '-update requires the directory of a recipe'],
    [['remove', 'hosts'], "has no recipe 'hosts': no recipe is installed there"],
    [['list', 'hosts'], "but got: hosts; 'reeve recipe show hosts' describes a recipe"],
  ])('%j exits with 1 and shows the next step', async (words, message) => {
    const { code, stderr } = await run(['recipe', ...words, ...(words[0] === 'show' ? [] : conf())]);
    expect(code).toBe(1);
    expect(stderr).toContain(message);
  });
});

describe('recipe add', () => {
  it('prints the written files, the managed target and the next command', async () => {
    const { code, stdout } = await add();
    expect(code).toBe(0);
    expect(stdout).toContain(`Wrote hosts.liquid, hosts.recipe and hosts.json in ${files.path('conf')}.\n`);
    expect(stdout).toContain(
      `The recipe manages ${files.path('hosts')} and lists members that are alive, leaving, failed.`,
    );
    expect(stdout).toContain(`Next: reeve run -config-dir=${files.path('conf')}`);
  });

  it('of a handler does not mention listed members, because a handler lists none', async () => {
    const log = files.path('who.log');
    const { stdout } = await run(['recipe', 'add', 'attendance', ...conf(), '-target', log]);
    expect(stdout).toContain(`The recipe manages ${log}.\n`);
    expect(stdout).toContain("check the status with 'reeve handlers'");
    expect((await run(['recipe', 'show', 'attendance'])).stdout).toContain('Lists: events as they arrive.');
  });

  it('prints the same result as JSON', async () => {
    expect(JSON.parse((await add('--json')).stdout)).toMatchObject({
      name: 'hosts',
      target: files.path('hosts'),
      files: expect.arrayContaining([
        { path: files.path('conf/hosts.json'), standing: 'new', written: true },
      ]),
      missing: [],
      next: `reeve run -config-dir=${files.path('conf')}`,
    });
  });

  it('writes a configuration that passes config check', async () => {
    await add();
    expect((await run(['config', 'check', files.path('conf')])).code).toBe(0);
  });

  // These cases use -dry-run, because the drop-in would be written to a system directory.
  it.each([
    ['memcached', [], 'ReadWritePaths=-/etc/default'],
    ['hosts', [], 'ReadWritePaths=-/etc/hosts'],
    ['attendance', ['-target', '/srv/log/who.log'], 'ReadWritePaths=-/srv/log'],
    ['attendance', [], undefined],
    ['envfile', ['-set', 'restart=true', '-target', '/run/reeve/members'], undefined],
  ])('with -systemd grants %s %j the access that the unit denies: %s', async (name, words, line) => {
    const given = ['recipe', 'add', '-dry-run', '-systemd', ...conf(), ...words, name];
    const { stdout } = await run(given);
    expect(/^\+(ReadWritePaths=.*)$/m.exec(stdout)?.[1]).toBe(line);
  });

  it('warns that a sandboxed agent cannot create the single file that it is allowed to write', async () => {
    const given = ['-dry-run', '-systemd', '--json'];
    expect(JSON.parse((await add(...given)).stdout).missing).toEqual([
      `the file ${files.path('hosts')}, which a sandboxed agent cannot create (create the file with touch)`,
    ]);
    files.put('hosts', '');
    expect(JSON.parse((await add(...given)).stdout).missing).toEqual([]);
  });

  it('with -dry-run prints a diff and writes nothing', async () => {
    const { stdout } = await add('-dry-run', '-set', 'domain=example.net');
    expect(stdout).toContain('+      "vars": { "domain": "example.net" },');
    expect(() => readdirSync(files.path('conf'))).toThrow();
  });

  it('keeps the earlier options and writes nothing if it is repeated', async () => {
    await add('-set', 'domain=example.net');
    const { code, stdout } = await run(['recipe', 'add', 'hosts', ...conf()]);
    expect([code, stdout]).toEqual([
      0,
      `hosts is already installed in ${files.path('conf')} and up to date; nothing was written.\n` +
        `Earlier options are kept (-reset drops them): -set domain=example.net -set target=${files.path('hosts')}\n`,
    ]);
  });

  it('drops earlier options with -reset, and reports a change also in a dry run', async () => {
    const record = async (...words: string[]) => JSON.parse((await add('-json', ...words)).stdout);
    await add('-set', 'domain=example.net', '-tag', 'role=db');
    expect(await record()).toMatchObject({
      changed: false,
      kept: ['-set domain=example.net', '-tag role=db'],
    });
    expect(await record('-reset', '-dry-run')).toMatchObject({ changed: true, kept: [] });
    expect(await record('-reset')).toMatchObject({ changed: true });
    expect(await record()).toMatchObject({ changed: false, kept: [] });
  });

  it('is undone once by remove -if-installed', async () => {
    const remove = async (...words: string[]) => {
      const { code, stdout } = await run([
        'recipe',
        'remove',
        'hosts',
        '-if-installed',
        '-json',
        ...conf(),
        ...words,
      ]);
      return [code, JSON.parse(stdout).changed];
    };
    await add();
    expect(await remove('-dry-run')).toEqual([0, true]);
    expect(await remove()).toEqual([0, true]);
    expect(await remove()).toEqual([0, false]);
  });

  it(
    '-now notifies the agent even if there is nothing to write, and reports what was done',
    needs('/proc'),
    async () => {
      const words = [
        '-e',
        "process.on('SIGHUP', () => console.log('reloads')); console.log('up'); setInterval(() => undefined, 1e6)",
        'run',
        `-config-dir=${files.path('conf')}`,
      ];
      await add();
      const agent = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'ignore'] });
      try {
        await once(agent.stdout, 'data');
        const told = once(agent.stdout, 'data');
        const { code, stdout } = await add('-now');
        expect(code).toBe(0);
        expect(stdout).toMatch(
          /nothing was written\.\nRan: kill -HUP \d+\n {2}To check the status: reeve render -list\n$/,
        );
        expect(String(await told)).toBe('reloads\n');
        expect(stdout).not.toContain('Next:');
        const useless = await add('-now', '-target', files.path('none/hosts'));
        expect(useless.code).toBe(1);
        expect(useless.stderr).toMatch(/^hosts does not work yet: the directory \S+ does not exist\.$/m);
      } finally {
        agent.kill();
      }
    },
  );

  it('overwrites an edited file only with -force', async () => {
    await add();
    files.put('conf/hosts.liquid', 'mine\n');
    const refused = await add();
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain('was edited since it was written');
    expect(files.text('conf/hosts.liquid')).toBe('mine\n');
    expect((await add('-force')).stdout).toContain(
      `Overwrote the template ${files.path('conf/hosts.liquid')}; the previous version is saved as ${files.path('conf/hosts.liquid.old')}`,
    );
    expect(files.text('conf/hosts.liquid.old')).toBe('mine\n');
  });

  it('does not replace an existing duty with a virtual IP', async () => {
    files.put('conf/mine.json', '{"duties":{"address":{}}}');
    const words = ['recipe', 'add', 'address', '-set', 'address=192.0.2.10/32', ...conf()];
    const refused = await run(words);
    expect(refused.stderr).toContain('the configuration already has duties.address');
    expect((await run([...words, '-name=vip'])).code).toBe(0);
    expect(files.text('conf/vip.json')).toContain('"duties"');
  });

  it.each([
    ['{', 'the existing configuration in'],
    [
      '{"renderers":{"hosts":{"template":"/t","target":"/f"}}}',
      'the configuration already has renderers.hosts',
    ],
  ])('writes nothing if the existing configuration is %j', async (text, why) => {
    files.put('conf/agent.json', text);
    const { code, stderr } = await add();
    expect(code).toBe(1);
    expect(stderr).toContain('nothing was written');
    expect(stderr).toContain(why);
    expect(readdirSync(files.path('conf'))).toEqual(['agent.json']);
  });

  it('writes nothing if another renderer manages the whole file', async () => {
    const other = { renderers: { other: { template: '/t', target: files.path('hosts') } } };
    files.put('conf/agent.json', JSON.stringify(other));
    const { code, stderr } = await add();
    expect(code).toBe(1);
    expect(stderr).toContain("Renderers 'other' and 'hosts' both write");
    expect(readdirSync(files.path('conf'))).toEqual(['agent.json']);
  });

  it('reports the directories and programs that are missing on this host', async () => {
    const words = ['-target', files.path('none/f'), '-set', 'reload=no-such-program x'];
    const { code, stdout } = await run(['recipe', 'add', 'haproxy', ...conf(), ...words]);
    expect(code).toBe(0);
    expect(stdout).toContain(`Missing: the directory ${files.path('none')} does not exist;`);
    expect(stdout).toContain('Missing: no-such-program is not installed here;');
  });

  it('installs a recipe twice under two names', async () => {
    await add();
    const second = await add('-name', 'others', '-tag', 'role=db');
    expect(second.code).toBe(0);
    const { stdout } = await run(['recipe', 'list', ...conf()]);
    expect(stdout).toMatch(/^hosts .*hosts, others$/m);
  });
});

describe('recipe list, show, test and remove', () => {
  it('list marks installed and edited recipes', async () => {
    await add();
    files.put('conf/hosts.liquid', 'mine\n');
    expect((await run(['recipe', 'list', ...conf()])).stdout).toMatch(/^hosts .* hosts \(edited\)$/m);
    const record = JSON.parse((await run(['recipe', 'list', '--json', ...conf()])).stdout);
    expect(record.recipes.find(({ name }: { name: string }) => name === 'hosts')).toMatchObject({
      lists: ['alive', 'leaving', 'failed'],
      installed: [{ name: 'hosts', edited: true }],
    });
  });

  it('list marks an installed copy as outdated if the recipe has changed', async () => {
    await add();
    const older = files.text('conf/hosts.liquid').replace('m.addr', ' m.addr');
    const record = JSON.parse(files.text('conf/hosts.recipe'));
    files.put('conf/hosts.liquid', older);
    record.files[files.path('conf/hosts.liquid')] = createHash('sha256').update(older).digest('hex');
    files.put('conf/hosts.recipe', JSON.stringify(record));
    const { stdout } = await run(['recipe', 'list', ...conf()]);
    expect(stdout).toMatch(/^hosts .*hosts \(outdated: run recipe add to update\)$/m);
    await add();
    expect((await run(['recipe', 'list', ...conf()])).stdout).toMatch(/^hosts .* hosts$/m);
  });

  it('test passes an unedited copy from an older release, and prints the command that updates it', async () => {
    await run(['recipe', 'add', 'memcached', '-name', 'cache', ...conf(), '-target', files.path('servers')]);
    const older = JSON.parse(files.text('conf/cache.json'));
    delete older.renderers.cache.members.service;
    const path = files.put('conf/cache.json', JSON.stringify(older));
    const test = () => run(['recipe', 'test', 'cache', ...conf()]);
    expect((await test()).code, 'the same change made by hand').toBe(1);
    const record = JSON.parse(files.text('conf/cache.recipe'));
    record.files[path] = createHash('sha256').update(JSON.stringify(older)).digest('hex');
    files.put('conf/cache.recipe', JSON.stringify(record));
    const { code, stdout } = await test();
    const update = `recipe add memcached -name=cache -config-dir=${files.path('conf')}`;
    expect(code).toBe(0);
    expect(stdout).toContain(`reeve ${update}\n      The update fixes these fixtures: service`);
    await run(update.split(' '));
    expect(await test()).toMatchObject({ code: 0, stdout: expect.not.stringContaining('recipe add') });
  });

  it('test continues if an installed copy cannot be read', async () => {
    await add();
    await add('-name', 'other', '-tag', 'role=db');
    files.put('conf/hosts.json', '{');
    const { code, stdout } = await run(['recipe', 'test', 'hosts', ...conf()]);
    expect(code).toBe(1);
    expect(stdout).toContain(`${files.path('conf/hosts.json')}: `);
    expect(stdout).toContain('ok    other (installed, from hosts)');
    expect(stdout).toContain('1 of 3 failed.');
  });

  it('show prints the documentation, member statuses, options and file paths', async () => {
    const { stdout } = await run(['recipe', 'show', 'hosts']);
    for (const text of [
      '# hosts',
      'Lists: alive, leaving, failed.',
      '-target=PATH',
      '/etc/hosts',
      'hosts.liquid',
    ]) {
      expect(stdout).toContain(text);
    }
    expect(JSON.parse((await run(['recipe', 'show', '--json', 'hosts'])).stdout)).toMatchObject({
      name: 'hosts',
    });
    expect((await run(['recipe', 'show', '-config', 'hosts'])).stdout).toContain('{% for m in members %}');
  });

  it.each(recipeNames(recipeDirectory()))('show of %s fits a terminal of 80 columns', (name) => {
    const recipe = findRecipe(recipeDirectory(), name);
    const lines = shown(recipe, `reeve recipe add ${name}`, 80).flatMap((text) => text.split('\n'));
    // Lines with the installation path are exempt, because the test cannot control its length.
    const long = lines.filter((line) => cells(line) > 80 && !line.includes(recipe.folder));
    expect(long).toEqual([]);
    for (const { what } of recipe.options.values()) expect(lines.join(' ')).toContain(what.split(' ')[0]);
  });

  it('show includes the required options in the install command', async () => {
    const { stdout } = await run(['recipe', 'show', 'keepalived']);
    expect(stdout).toContain('Install: reeve recipe add keepalived -set address=…');
  });

  it('test runs the recipe and its installed copies, and fails if a copy fails', async () => {
    await add('-name', 'mine');
    const good = await run(['recipe', 'test', 'hosts', ...conf()]);
    expect(good).toMatchObject({ code: 0, stderr: '' });
    expect(good.stdout).toContain('mine (installed, from hosts)');
    files.put('conf/mine.liquid', '{{ nobody }}\n');
    const bad = await run(['recipe', 'test', 'mine', ...conf()]);
    expect(bad.code).toBe(1);
    expect(bad.stdout).toContain('undefined variable: nobody');
    expect(bad.stdout).toContain('1 of 1 failed.');
  });

  it('test wraps its output for a terminal, but not for a pipe', async () => {
    const size = () => ({ columns: 60, rows: 24 });
    const words = ['recipe', 'test', 'hosts', ...conf()];
    const shown = (await run(words, { screen: { interactive: true, size } })).stdout;
    expect(shown).toMatch(/^ok {4}hosts: .*no program checks a\n {6}hosts file\n/);
    expect((await run(words)).stdout).toMatch(/^ok {4}hosts: .*no program checks a hosts file\n/);
  });

  it('remove deletes what add wrote, and reports what remains of the file', async () => {
    await add();
    files.put('hosts', '127.0.0.1 localhost\n# BEGIN reeve hosts\n10.0.0.1\ta\n# END reeve hosts\n');
    const dry = await run(['recipe', 'remove', '-dry-run', 'hosts', ...conf()]);
    expect(dry.stdout).toContain('Would remove');
    const { code, stdout } = await run(['recipe', 'remove', 'hosts', ...conf()]);
    expect(code).toBe(0);
    expect(stdout).toContain(
      `${files.path('hosts')} is unchanged and still contains the block; -clean removes the block.`,
    );
    expect(readdirSync(files.path('conf'))).toEqual([]);
  });

  it('remove -clean removes the block, even if its markers were customized', async () => {
    await add();
    const changed = files.text('conf/hosts.json').replace('"comment": "#"', '"begin": "# <", "end": "# >"');
    files.put('conf/hosts.json', changed);
    files.put('hosts', '127.0.0.1 localhost\n# <\n10.0.0.1\ta\n# >\n');
    expect((await run(['recipe', 'remove', '-clean', 'hosts', ...conf()])).code).toBe(1);
    expect(files.text('hosts')).toContain('10.0.0.1');
    expect((await run(['recipe', 'remove', '-clean', '-force', 'hosts', ...conf()])).code).toBe(0);
    expect(files.text('hosts')).toBe('127.0.0.1 localhost\n');
  });

  it('remove -clean warns that a running agent would restore the block', needs('/proc'), async () => {
    await add();
    files.put('hosts', '# BEGIN reeve hosts\n10.0.0.1\ta\n# END reeve hosts\n');
    const pid = await startFakeAgent();
    const { stdout } = await run(['recipe', 'remove', '-clean', 'hosts', ...conf()]);
    expect(stdout).toContain(
      `Next: kill -HUP ${pid}\n      (until then the agent continues to update the file, and restores the block within seconds)`,
    );
  });

  it(
    "remove keeps a duty's script only if a running agent needs it for duty-lost",
    needs('/proc'),
    async () => {
      const addAndRemove = async (): Promise<string> => {
        expect(
          (await run(['recipe', 'add', 'address', '-set', 'address=192.0.2.10/32', ...conf()])).code,
        ).toBe(0);
        return (await run(['recipe', 'remove', 'address', ...conf()])).stdout;
      };
      await addAndRemove();
      expect(readdirSync(files.path('conf'))).toEqual([]);
      await startFakeAgent();
      await addAndRemove();
      expect(readdirSync(files.path('conf'))).toEqual(['address.sh']);
      expect(await addAndRemove()).toContain('address.sh stays');
    },
  );
});

async function startFakeAgent(): Promise<number | undefined> {
  const words = [
    '-e',
    'console.log(1); setInterval(() => undefined, 1e6)',
    'run',
    `-config-dir=${files.path('conf')}`,
  ];
  const agent = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'ignore'] });
  onTestFinished(() => void agent.kill());
  await once(agent.stdout, 'data');
  return agent.pid;
}
