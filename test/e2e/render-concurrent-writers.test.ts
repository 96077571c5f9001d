import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';

/** A hosts file that another program writes too. */

const ROOT = join(import.meta.dirname, '../..');
const AGENT = join(ROOT, 'dist/bin/agent.js');
const IP = '127.15.1.1';
const run = promisify(execFile);

/** As in the packaged unit: root without a capability does not see what root's other programs have open. */
const SANDBOX =
  process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all', '--no-new-privs'] : [];

let folder = '';
let agent: ChildProcess | undefined;
const hosts = () => readFileSync(join(folder, 'hosts'), 'utf8');

beforeAll(async () => {
  execFileSync(process.execPath, [join(ROOT, 'scripts/build.mjs'), '--if-stale'], { stdio: 'pipe' });
  folder = mkdtempSync(join(tmpdir(), 'reeve-others-'));
  writeFileSync(join(folder, 'hosts'), '127.0.0.1 localhost\n');
  writeFileSync(
    join(folder, 'hosts.liquid'),
    '{% for m in members %}\n{{ m.addr }} {{ m.name }} # {{ m.tags.role }}\n{% endfor %}\n',
  );
  const renderer = {
    template: join(folder, 'hosts.liquid'),
    target: join(folder, 'hosts'),
    block: { unique: 'name' },
    fields: { name: 'hostname', addr: 'ip' },
  };
  writeFileSync(join(folder, 'c.json'), JSON.stringify({ renderers: { hosts: renderer } }));
  const flags = [`-config-file=${folder}/c.json`, '-node=web1', `-bind=${IP}`, `-rpc-addr=${IP}:7373`];
  const command = [...SANDBOX, process.execPath, AGENT, 'run', ...flags, `-rpc-socket=${folder}/rpc`];
  agent = spawn(command[0] ?? '', command.slice(1), { stdio: 'ignore' });
  await until(() => hosts().includes('web1'), hosts, 15_000);
}, 120_000);

afterAll(async () => {
  if (agent !== undefined && agent.exitCode === null) {
    const gone = once(agent, 'exit');
    agent.kill('SIGKILL');
    await gone;
  }
  rmSync(folder, { recursive: true, force: true });
});

describe('a hosts file that another program writes', () => {
  it('has its block back within seconds when the file was replaced', async () => {
    writeFileSync(join(folder, 'new'), '127.0.0.1 localhost\n192.0.2.7 printer\n');
    renameSync(join(folder, 'new'), join(folder, 'hosts'));
    await until(() => hosts().includes('web1'), hosts, 15_000);
    expect(hosts()).toContain('printer');
  });

  it('keeps the lines of a program that empties it and fills it seconds later', async () => {
    writeFileSync(join(folder, 'hosts'), '');
    await run(process.execPath, [AGENT, 'render', `-rpc-addr=${IP}:7373`, 'hosts']).catch(() => undefined);
    await sleep(4_000);
    expect(hosts()).toBe('');
    writeFileSync(join(folder, 'hosts'), '127.0.0.1 localhost\n192.0.2.8 scanner\n');
    await until(() => hosts().includes('web1'), hosts, 15_000);
    expect(hosts()).toContain('scanner');
  });

  it('waits for a program that pauses between its lines, though members change meanwhile', async () => {
    const lines =
      'echo 127.0.0.1 localhost; sleep 7; echo 192.0.2.9 plotter; sleep 7; echo 192.0.2.10 copier';
    const written = run('sh', ['-c', `{ ${lines}; } >${folder}/hosts`]);
    await run(process.execPath, [AGENT, 'tags', '-set', 'role=web', `-rpc-addr=${IP}:7373`]);
    await sleep(10_000);
    expect(hosts()).toBe('127.0.0.1 localhost\n192.0.2.9 plotter\n');
    await written;
    await until(() => hosts().includes('web1'));
    expect(hosts()).toMatch(/^127.0.0.1 localhost\n192.0.2.9 plotter\n192.0.2.10 copier\n# BEGIN/);
  });

  it('leaves a file that somebody has open the same file', async () => {
    const written = run('sh', ['-c', `{ sleep 4; echo 192.0.2.11 camera; } >>${folder}/hosts`]);
    await sleep(500);
    await run(process.execPath, [AGENT, 'tags', '-set', 'role=db', `-rpc-addr=${IP}:7373`]);
    await until(() => hosts().includes('# db'));
    await written;
    expect(hosts()).toContain('camera');
  });
});
