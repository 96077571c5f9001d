import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../../src/base/text.ts';
import type { Host } from './host.ts';
import { ENVIRONMENT } from './shell.ts';

const MAX_PLAY_MS = 280_000;

/** Writes a replacement for ssh that enters the host, and returns the host's inventory variables. */
export function connectionTo(host: Host, folder: string): object {
  const path = join(folder, `ssh-${host.name}`);
  const script = `exec ${host.commandPrefix().map(shellWord).join(' ')} sh -c "\${!#}"`;
  writeFileSync(path, `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  return { ansible_host: host.address, ansible_ssh_executable: path };
}

/** Runs site.yml of `folder` with its inventory.json. */
export async function runPlaybook(folder: string, flags: readonly string[]) {
  // By default, Ansible polls its workers every millisecond, which takes CPU time from the hosts.
  writeFileSync(join(folder, 'ansible.cfg'), '[defaults]\ninternal_poll_interval = 0.02\n');
  const log = join(folder, 'ansible.log');
  const output = openSync(log, 'w');
  const child = spawn('ansible-playbook', ['-i', 'inventory.json', ...flags, 'site.yml'], {
    cwd: folder,
    stdio: ['ignore', output, output],
    timeout: MAX_PLAY_MS,
    env: {
      ...ENVIRONMENT,
      PATH: process.env['PATH'],
      HOME: folder,
      ANSIBLE_DISPLAY_SKIPPED_HOSTS: 'false',
      ANSIBLE_PIPELINING: 'true',
      ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
      ANSIBLE_ROLES_PATH: join(import.meta.dirname, '../../../packaging/ansible/roles'),
      ANSIBLE_SSH_TRANSFER_METHOD: 'piped',
    },
  });
  closeSync(output);
  const [code] = await once(child, 'close');
  return { code, text: readFileSync(log, 'utf8') };
}
