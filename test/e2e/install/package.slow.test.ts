import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { collect } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** The timeout allows for a build before packing. */
const PACK_MS = 120_000;

let folder: string;
let installed: string;

/** Unpacks the package where `npm install` would put it, with only its declared dependencies. */
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'reeve-package-'));
  const pack = ['pack', '--silent', '--ignore-scripts', '--pack-destination', folder];
  execFileSync('npm', pack, { cwd: ROOT, stdio: 'pipe' });
  const [tarball] = readdirSync(folder);
  const dependencies = join(folder, 'node_modules');
  installed = join(dependencies, packageJson.name);
  execFileSync('mkdir', ['-p', installed]);
  execFileSync('tar', ['-xzf', join(folder, `${tarball}`), '-C', installed, '--strip-components=1']);
  for (const name of runtimePackages()) {
    execFileSync('mkdir', ['-p', join(dependencies, name, '..')]);
    execFileSync('cp', ['-r', join(ROOT, 'node_modules', name), join(dependencies, name)]);
  }
}, PACK_MS);

afterAll(() => removeFolder(folder));

/** Returns the production dependencies in the lockfile. */
function runtimePackages(): string[] {
  const lock = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { dev?: boolean; devOptional?: boolean; optional?: boolean }>;
  };
  return Object.entries(lock.packages)
    .filter(([path, entry]) => path !== '' && !entry.dev && !entry.devOptional && !entry.optional)
    .map(([path]) => path.slice('node_modules/'.length));
}

function node(args: readonly string[]): string {
  return execFileSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
}

describe('a checkout', () => {
  it('links its commands for npx, even if npx has already run before the build', () => {
    const copy = join(folder, 'checkout');
    const npx = () => {
      // The test's own npm has put this checkout's commands on the PATH.
      const path = (process.env['PATH'] ?? '').split(':').filter((entry) => !entry.includes('node_modules'));
      const env = { ...process.env, PATH: path.join(':'), npm_config_cache: join(folder, 'npm-cache') };
      return spawnSync('npx', ['--offline', 'agent', 'version'], { cwd: copy, env, encoding: 'utf8' });
    };
    mkdirSync(copy);
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...packageJson, dependencies: {} }));
    expect(npx().status).toBe(127);
    for (const name of ['scripts', 'src', 'dist'])
      cpSync(join(ROOT, name), join(copy, name), { recursive: true });
    const script = `import { linkCommands } from '${join(copy, 'scripts/lib/project.ts')}'; linkCommands(); linkCommands();`;
    execFileSync(process.execPath, ['--input-type=module', '-e', script]);
    expect(npx().stdout).toMatch(/^reeve v\d/);
  });
});

describe('the packed package', () => {
  it('runs as a command', () => {
    const command = join(installed, packageJson.bin.agent);
    expect(execFileSync(command, ['version'], { encoding: 'utf8' })).toMatch(/^reeve v\d/);
    expect(node([command, 'run', '-h'])).toMatch(/^Usage: reeve run/);
  });

  it('ships a systemd unit whose commands are valid and independent of the installation path', () => {
    const conf = join(folder, 'unit');
    mkdirSync(conf);
    const unit = readFileSync(join(installed, 'packaging/reeve.service'), 'utf8');
    const commands = [...unit.matchAll(/^Exec\w+=(.*)$/gm)].map(([, line]) => `${line}`);
    expect(commands.map((line) => line.split(' ')[0])).toEqual(['reeve', 'reeve', '/bin/sh']);
    for (const line of commands.filter((each) => each.startsWith('reeve run '))) {
      const words = line.replace('reeve run ', '').split(' ');
      const args = words.map((word) => word.replace('/etc/reeve', conf).replace('%S', folder));
      const checked = node([join(installed, packageJson.bin.agent), 'config', 'check', ...args]);
      expect(checked).toMatch(/^ok: an agent would start/);
    }
    expect(unit).toMatch(/^Type=notify$/m);
    expect(unit).toMatch(/^NotifyAccess=all$/m);
  });

  it('ships its recipes, which work as documented', () => {
    const command = join(installed, packageJson.bin.agent);
    const conf = join(folder, 'conf');
    expect(node([command, 'recipe', 'test', 'hosts', 'ssh', `-config-dir=${conf}`])).toContain(
      '2 tested, all good.',
    );
    node([command, 'recipe', 'add', 'nginx', `-config-dir=${conf}`, `-target=${join(folder, 'upstream')}`]);
    expect(readdirSync(conf).sort()).toEqual(['nginx.json', 'nginx.liquid', 'nginx.recipe', 'nginx.sh']);
    expect(statSync(join(conf, 'nginx.sh')).mode & 0o111).toBe(0o111);
  });

  it('lets a running agent match expressions after an upgrade has removed its files', async () => {
    const old = join(folder, 'old');
    cpSync(join(installed, 'dist/bin'), old, { recursive: true });
    const rpc = '-rpc-addr=127.50.8.9:7373';
    const agent = spawn(process.execPath, [
      join(old, 'agent.js'),
      'run',
      '-node=old',
      '-bind=127.50.8.9',
      rpc,
    ]);
    onTestFinished(() => void agent.kill('SIGKILL'));
    const output = collect(agent);
    await until('the agent to start', () => output().includes('EventMemberJoin'));
    rmSync(old, { recursive: true });
    expect(node([join(installed, packageJson.bin.agent), 'members', rpc, '-name=o.+'])).toMatch(/^old /);
  });

  describe('has a code cache next to the program', () => {
    const files = () => join(installed, packageJson.bin.agent, '..');
    const compiled = () =>
      readdirSync(files()).filter(
        (name) => /^everyday-.*\.client-/.test(name) && name.includes(process.version),
      );
    const version = () => node([join(installed, packageJson.bin.agent), 'version']);

    it('that this Node.js version accepts without regenerating it', () => {
      const before = compiled().map((name) => statSync(join(files(), name)).mtimeMs);
      expect(before).toHaveLength(1);
      // V8 also accepts cached code from other releases and then crashes, so the file name identifies the release.
      expect(compiled()[0]).toContain(
        `${process.version}-${process.arch}-${statSync(process.execPath).size}`,
      );
      expect(version()).toMatch(/^reeve v/);
      expect(compiled().map((name) => statSync(join(files(), name)).mtimeMs)).toEqual(before);
    });

    it('and an agent still uses the code cache for the built-in modules of Node.js', async () => {
      const note = join(folder, 'note.cjs');
      const found = join(folder, 'found');
      const program = `
        const builtins = require('internal/test/binding').internalBinding('builtins');
        const { writeFileSync } = require('fs');
        process.once('exit', () => {
          const { compiledWithCache, compiledWithoutCache } = builtins.getCacheUsage();
          writeFileSync(${JSON.stringify(found)}, JSON.stringify([[...compiledWithCache], [...compiledWithoutCache]]));
        });`;
      writeFileSync(note, program);
      const ip = '127.50.8.3';
      const flags = [`-bind=${ip}`, `-rpc-addr=${ip}:7373`, `-http-addr=${ip}:7470`];
      const command = join(installed, packageJson.bin.agent);
      const agent = spawn(process.execPath, ['--expose-internals', '-r', note, command, 'run', ...flags]);
      onTestFinished(() => void agent.kill('SIGKILL'));
      const output = collect(agent);
      const gone = once(agent, 'exit');
      await until('the agent to start', () => output().includes('EventMemberJoin'));
      await until('the HTTP server', async () => (await fetch(`http://${ip}:7470/`)).text());
      agent.kill('SIGTERM');
      await gone;
      const [taken = [], anew = []] = JSON.parse(readFileSync(found, 'utf8')) as string[][];
      expect(taken).toEqual(expect.arrayContaining(['net', 'dgram', 'child_process', 'http']));
      expect(anew.filter((name) => !name.startsWith('internal/'))).toEqual([]);
    });

    it('that is regenerated if it is incompatible, and is optional if it cannot be written', () => {
      const file = join(files(), `${compiled()[0]}`);
      const size = statSync(file).size;
      for (const spoilt of ['', 'no code', readFileSync(file).subarray(0, size / 2)]) {
        writeFileSync(file, spoilt);
        expect(version()).toMatch(/^reeve v/);
        expect(statSync(file).size).toBeGreaterThan(50_000);
      }
      rmSync(file);
      const asNobody = { cwd: '/', encoding: 'utf8', uid: 65_534, gid: 65_534 } as const;
      if (process.getuid?.() === 0) {
        execFileSync('chmod', ['755', folder]);
        const command = join(installed, packageJson.bin.agent);
        expect(execFileSync(process.execPath, [command, 'version'], asNobody)).toMatch(/^reeve v/);
        expect(compiled()).toEqual([]);
      }
      version();
      expect(compiled()).toHaveLength(1);
    });
  });

  it('starts and stops a node when it is imported as a library', () => {
    writeFileSync(
      join(folder, 'use.mjs'),
      `import { Cluster } from 'reeve';
       const node = await Cluster.start({ nodeName: 'n', bind: { ip: '127.50.8.1' }, profile: 'local' });
       console.log(node.members().map(({ name, status }) => name + ' ' + status).join());
       await node.shutdown();`,
    );
    expect(node(['use.mjs'])).toBe('n alive\n');
  });

  it('prints an uncaught error without dumping the program source', () => {
    const code = "import { Cluster } from 'reeve'; await Cluster.start();";
    const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', code], {
      cwd: folder,
      encoding: 'utf8',
    });
    expect([status, stderr]).toEqual([1, expect.stringContaining('options must be an object')]);
    expect(stderr.length).toBeLessThan(4_000);
  });

  it('ships types that work without its sources, also for the example handlers', () => {
    writeFileSync(
      join(folder, 'use.mts'),
      `import { Cluster, CodedError, RpcClient, type ClusterEvent, type PersistentEventJson } from 'reeve';
       export const ackOf = (line: PersistentEventJson): number => line.id;
       export const started: Promise<Cluster> = Cluster.start({ nodeName: 'n', bind: { ip: '127.50.8.2' } });
       export const connected: Promise<RpcClient> = RpcClient.connect({ address: { host: 'h', port: 1 } });
       export const nameOf = (event: ClusterEvent): string => event.type;
       export const coded = (error: unknown): boolean => error instanceof CodedError;\n`,
    );
    const examples = ['web-servers.mts', 'purge.mts', 'deploy.mts'];
    for (const name of examples)
      cpSync(join(installed, 'handlers-examples/typescript', name), join(folder, name));
    const types = join(ROOT, 'node_modules/@types');
    const options = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2023'];
    const lib = ['--lib', 'es2023,esnext.disposable', '--typeRoots', types, '--types', 'node'];
    const compiler = join(ROOT, 'node_modules/@typescript/native/bin/tsc');
    const checked = spawnSync(process.execPath, [compiler, ...options, ...lib, 'use.mts', ...examples], {
      cwd: folder,
    });
    expect(String(checked.stdout)).toBe('');
  });

  it('lists the bundled libraries in its bill of materials', () => {
    const { components } = JSON.parse(readFileSync(join(installed, 'dist/reeve.cdx.json'), 'utf8'));
    expect(components).toContainEqual(
      expect.objectContaining({ purl: expect.stringMatching(/^pkg:npm\/msgpackr@\d/) }),
    );
  });

  it('contains the licences of the bundled libraries, and no source maps', () => {
    const notices = readFileSync(join(installed, 'dist/LICENSES.txt'), 'utf8');
    for (const name of ['msgpackr', 're2js']) expect(notices).toContain(`\n${name} `);
    const files = readdirSync(join(installed, 'dist'), { recursive: true }).map(String);
    expect(files.filter((name) => name.endsWith('.map'))).toEqual([]);
    expect(existsSync(join(installed, 'src'))).toBe(false);
  });
});
