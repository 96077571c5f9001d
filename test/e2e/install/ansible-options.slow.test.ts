import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { runPlaybook } from '../../support/lab/ansible.ts';
import { needs } from '../../support/machine.ts';

/** Runs single task files of the role against stubs. CI repeats these tests with the current Ansible. */

/** Returns the arguments that `reeve` and the package module received. */
async function play(tasks: string, variables: object): Promise<string> {
  const folder = folderOfTest();
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text, { mode: 0o755 });
  const stub = (command: string) =>
    `#!/bin/sh\n# WANT_JSON\n${command} "$@" >>${folder}/calls\necho '{"changed": false}'\n`;
  mkdirSync(join(folder, 'library'));
  write('library/stub', stub('cat'));
  write('reeve', stub("printf '%s\\n'"));
  write('old.rpm', '');
  write('inventory.json', JSON.stringify({ all: { hosts: { host: { ansible_connection: 'local' } } } }));
  write(
    'site.yml',
    `- hosts: all
  gather_facts: false
  environment: { PATH: "${folder}:/usr/bin:/bin" }
  module_defaults: { ansible.builtin.package: { use: stub } }
  tasks: [include_role: { name: reeve, tasks_from: ${tasks} }]`,
  );
  const extra = { reeve_package_file: join(folder, 'old.rpm'), ansible_remote_tmp: folder, ...variables };
  const { code, text } = await runPlaybook(folder, ['-e', JSON.stringify(extra)]);
  expect(code, text).toBe(0);
  return readFileSync(join(folder, 'calls'), 'utf8');
}

describe('the Ansible role', { timeout: 120_000, ...needs({ program: 'ansible-playbook' }) }, () => {
  it('passes every kind of value to a recipe, as an option and as a tag', async () => {
    const values = [
      [null, ''],
      [[], ''],
      [[null], ''],
      ['', ''],
      ['None', 'None'],
      [0, '0'],
      [false, 'false'],
      [['a', null, 1, true], 'a,1,true'],
      ["it's  $HOME", "it's  $HOME"],
    ];
    const set = Object.fromEntries(values.map(([value], index) => [`k${index}`, value]));
    const calls = await play('recipes', {
      reeve_host: { managed: { recipes: [] } },
      reeve_recipes: { hosts: { set, tags: set }, bare: null },
    });
    expect(calls.match(/^-\w+=.*/gm)).toEqual([
      '-name=hosts',
      ...['set', 'tag'].flatMap((flag) => values.map(([, text], index) => `-${flag}=k${index}=${text}`)),
      '-name=bare',
    ]);
  });

  it.each([
    ['dnf5', '"allow_downgrade": true'],
    ['zypper', undefined],
  ])('allows a downgrade only if the module has that option: %s', async (pkg_mgr, option) => {
    const calls = await play('package', { reeve_package: 'old.rpm', ansible_facts: { pkg_mgr } });
    expect(/"allow_downgrade": [^,]+/.exec(calls)?.[0]).toBe(option);
  });
});
