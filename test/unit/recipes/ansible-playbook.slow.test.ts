import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { findProgram } from '../../../src/recipes/checker.ts';
import { folderOfTest } from '../../support/folder.ts';

const PLAYBOOK = join(import.meta.dirname, '../../../packaging/ansible/reeve.yml');
const PATH = process.env['PATH'];
const missing = findProgram('ansible', PATH) === undefined;
if (missing) console.warn('Skipped: the seeds of the playbook, because Ansible is not installed.');

it.skipIf(missing)(
  'the playbook uses the inventory name of a seed that has no ansible_host',
  () => {
    const folder = folderOfTest();
    const [{ vars }] = parse(readFileSync(PLAYBOOK, 'utf8')) as [{ vars: { reeve_seeds: string } }];
    writeFileSync(join(folder, 'hosts.ini'), 'h1\nh2 ansible_host=192.0.2.2\nh3\nh4\n');
    const words = ['-i', 'hosts.ini', 'h1', '-c', 'local', '-m', 'debug', '-a', 'var=reeve_seeds'];
    const output = execFileSync(
      'ansible',
      [...words, '-e', JSON.stringify({ reeve_seeds: vars.reeve_seeds })],
      {
        cwd: folder,
        env: { PATH, HOME: folder, LC_ALL: 'C.UTF-8' },
        encoding: 'utf8',
      },
    );
    expect(JSON.parse(output.slice(output.indexOf('{')))).toEqual({ reeve_seeds: ['192.0.2.2', 'h1', 'h3'] });
  },
  30_000,
);
