import { spawnSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findProgram } from '../../../src/recipes/checker.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

const SCRIPT = join(import.meta.dirname, '../../../handlers-examples/scripts/ansible/inventory.py');
const PATH = process.env['PATH'];

const MEMBERS = [
  { name: 'web1', addr: '10.0.0.1:7946', tags: { role: 'web-front', ssh_port: '2222' }, status: 'alive' },
  { name: 'db1', addr: '[fd00::7]:7946', tags: { role: 'db' }, status: 'failed' },
  { name: 'old', addr: '10.0.0.3:7946', tags: null, status: 'left' },
];

/** Returns an environment in which a fake agent lists `members`. */
function environmentWith(members: readonly object[]): NodeJS.ProcessEnv {
  const folder = folderOfTest();
  const agent = join(folder, 'agent');
  writeFileSync(agent, `#!/bin/sh\ncat <<'END'\n${JSON.stringify({ members })}\nEND\n`);
  chmodSync(agent, 0o755);
  return { PATH, AGENT: agent, HOME: folder, LC_ALL: 'C.UTF-8' };
}

it(
  "Ansible's dynamic inventory lists the members that the agent reports",
  needs({ program: 'python3' }),
  () => {
    const env = environmentWith(MEMBERS);
    const { stdout, stderr } = spawnSync('python3', [SCRIPT, '--list'], { env, encoding: 'utf8' });
    expect(stderr).toBe('');
    expect(JSON.parse(stdout)).toEqual({
      _meta: {
        hostvars: {
          web1: { ansible_host: '10.0.0.1', ansible_port: 2222, reeve_status: 'alive' },
          db1: { ansible_host: 'fd00::7', reeve_status: 'failed' },
        },
      },
      all: { hosts: ['web1', 'db1'], children: ['role_web_front', 'role_db'] },
      role_web_front: { hosts: ['web1'] },
      role_db: { hosts: ['db1'] },
    });
    if (findProgram('ansible-inventory', PATH) === undefined) return;
    const real = spawnSync('ansible-inventory', ['-i', SCRIPT, '--host', 'web1'], { env, encoding: 'utf8' });
    expect(JSON.parse(real.stdout)).toMatchObject({ ansible_host: '10.0.0.1', ansible_port: 2222 });
  },
);

it(
  'the dynamic inventory leaves out and reports members that Ansible would misread',
  needs({ program: 'python3' }),
  () => {
    const member = (name: string, tags = {}, addr = '10.0.0.1:7946') => ({
      name,
      addr,
      tags,
      status: 'alive',
    });
    const names = [
      'web{{6*7}}',
      'LocalHost',
      '127.0.0.1',
      'all',
      'ungrouped',
      'role_db_main',
      'w[1:3]',
      'w:22',
      '-o',
      'w\n',
    ];
    const odd = [
      ...names.map((name) => member(name)),
      ...['²', '0', '65536'].map((port, index) => member(`port${index}`, { ssh_port: port })),
      member('nowhere', {}, '<nil>:0'),
    ];
    const env = environmentWith([
      ...odd,
      member('db_1', { role: 'db-main' }),
      member('db2', { role: 'db_main' }),
    ]);
    const { stdout, stderr } = spawnSync('python3', [SCRIPT, '--list'], { env, encoding: 'utf8' });
    expect(JSON.parse(stdout)).toMatchObject({
      all: { hosts: ['db_1', 'db2'], children: ['role_db_main'] },
      role_db_main: { hosts: ['db_1', 'db2'] },
    });
    expect(stderr.trimEnd().split('\n')).toEqual(
      odd.map(({ name }) => expect.stringContaining(`left out ${JSON.stringify(name)}: `)),
    );
  },
);
