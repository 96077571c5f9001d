import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { skipTypeCheck } from '../../support/host/skip-type-check.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** npm installs the build tools and compiles the sources. */
const INSTALL_MS = 300_000;

const folder = folderOfFile();
const repository = join(folder, 'repository');

function run(cwd: string, command: string, ...words: readonly string[]): string {
  // The npm that runs this test must not pass on its own project and command.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^npm_(command|config_local_prefix)$/.test(name),
  );
  const env = {
    ...Object.fromEntries(inherited),
    NODE_EXTRA_CA_CERTS: process.env['REEVE_REGISTRY_CA_CERTS'],
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  };
  return execFileSync(command, words, { cwd, env, encoding: 'utf8', stdio: 'pipe', timeout: INSTALL_MS });
}

/** A repository with the files as they are now, committed or not. */
beforeAll(() => {
  const files = run(ROOT, 'git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard', ':!test');
  for (const name of files.split('\0').filter((file) => file !== '' && existsSync(join(ROOT, file)))) {
    cpSync(join(ROOT, name), join(repository, name));
  }
  skipTypeCheck(repository);
  run(repository, 'git', 'init', '--quiet');
  run(repository, 'git', 'add', '.');
  run(
    repository,
    'git',
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.com',
    'commit',
    '-qm',
    'Test',
  );
});

describe('an installation from git', { timeout: INSTALL_MS }, () => {
  it('as a dependency has the command, the library and its types', () => {
    const project = join(folder, 'project');
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{ "private": true }');
    run(project, 'npm', 'install', `git+file://${repository}`);
    expect(run(project, join(project, 'node_modules/.bin/reeve'), 'version')).toMatch(/^reeve v\d/);
    const program = "import { Cluster } from 'reeve'; process.stdout.write(typeof Cluster.start);";
    expect(run(project, process.execPath, '--input-type=module', '-e', program)).toBe('function');
    expect(existsSync(join(project, 'node_modules/reeve/dist/src/index.d.ts'))).toBe(true);
  });

  it('with -g --install-links has the command', () => {
    const prefix = join(folder, 'global');
    run(folder, 'npm', 'install', '-g', '--install-links', `--prefix=${prefix}`, `git+file://${repository}`);
    expect(run(folder, join(prefix, 'bin/reeve'), 'version')).toMatch(/^reeve v\d/);
  });
});

describe('npm ci in a checkout', { timeout: INSTALL_MS }, () => {
  it('leaves the build to the command that follows', () => {
    run(repository, 'npm', 'ci', '--include=dev');
    expect(['node_modules/typescript', 'dist'].map((name) => existsSync(join(repository, name)))).toEqual([
      true,
      false,
    ]);
  });
});
