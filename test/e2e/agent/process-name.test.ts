import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { AGENT, startReeve, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

const folder = mkdtempSync(join(tmpdir(), 'names-'));
afterAll(stopAll);
afterAll(() => removeFolder(folder));

it.each([
  ['serf', '127.20.9.1'],
  ['reeve', '127.20.9.2'],
  ['agent', '127.20.9.3'],
])(
  'when invoked as %s, the agent has that process name and its handlers keep their own',
  async (name, ip) => {
    const binary = join(folder, name);
    rmSync(binary, { force: true });
    symlinkSync(AGENT, binary);
    const said = join(folder, `${name}-said`);
    const handler = `-event-handler=user=cat /proc/$PPID/comm /proc/$$/comm > ${said}.part; mv ${said}.part ${said}`;
    const agent = await startReeve({ name, ip, binary, args: [handler] });
    const found = execFileSync('pgrep', ['-x', name], { encoding: 'utf8' }).split('\n');
    expect(found).toContain(String(agent.pid));
    await agent.cli(['event', 'now']);
    const names = await until('the handler', () => readFileSync(said, 'utf8'));
    expect(names).toMatch(/\nsh\n$/);
    const version = execFileSync(binary, ['version'], { encoding: 'utf8' });
    expect(version).toMatch(name === 'serf' ? /^Serf v\d/ : /^reeve v\d/);
  },
);

it('hides a key in the command line and keeps every other argument', async () => {
  const key = 'aGVsbG93b3JsZDEyMzQ1Ng==';
  const args = [`-encrypt=${key}`, '-tag', 'encrypt=no'];
  const agent = await startReeve({ name: 'secret', ip: '127.20.9.4', args });
  const line = readFileSync(`/proc/${agent.pid}/cmdline`, 'latin1').split('\0');
  expect(line).toContain(`-encrypt=${'x'.repeat(key.length)}`);
  expect(line.join(' ')).toContain('-tag encrypt=no');
  expect(await agent.cli(['keys', '-list'])).toMatchObject({ stdout: expect.stringContaining(key) });
});
