import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { PLAIN_FILE } from '../../../src/base/plain-file.ts';
import { AGENT, runProgram, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { earlierProgram, hasCommit } from '../../support/host/earlier-release.ts';
import { COMMITS } from '../../support/releases.ts';
import { removeFolder } from '../../support/remove-folder.ts';

const WHAT = 'an upgrade of an agent without a key outside the packaged service';
const IP = '127.138.180.2';
const env = { REEVE_PLAIN: '', REEVE_RPC_ADDR: `${IP}:7373` };
const hasConsent = existsSync(PLAIN_FILE);
if (hasConsent) console.warn(`Skipped: ${WHAT}, because ${PLAIN_FILE} exists`);

describe.runIf(!hasConsent && hasCommit(COMMITS['3.0.0'], WHAT))(WHAT, { timeout: 60_000 }, () => {
  let work = '';
  let previous = '';

  beforeAll(() => {
    work = mkdtempSync(join(tmpdir(), 'keyless-'));
    previous = earlierProgram(COMMITS['3.0.0'], work);
  }, 120_000);
  afterEach(stopAll);
  afterAll(() => removeFolder(work));

  /** Starts 3.0.0 on loopback, configures another address, and installs this release under the same name. */
  async function upgraded(name: string, command: string, variables = {}) {
    const folder = folderOfTest();
    const program = join(folder, name);
    const config = join(folder, 'agent.json');
    const cli = (...args: string[]) =>
      runProgram([process.execPath, join(folder, 'new/dist/bin/agent.js'), ...args], { env });
    symlinkSync(previous, program);
    writeFileSync(config, JSON.stringify({ bind: IP, rpc_addr: env.REEVE_RPC_ADDR }));
    const agent = spawnReeve([command, '-node=web1', `-config-file=${config}`], {
      program,
      env: { ...env, ...variables },
    });
    await expect.poll(agent.output, { timeout: 30_000 }).toContain('agent running');
    writeFileSync(config, JSON.stringify({ bind: '192.0.2.1', rpc_addr: env.REEVE_RPC_ADDR }));
    for (const part of ['dist', 'package.json'])
      cpSync(join(AGENT, '../../..', part), join(folder, 'new', part), { recursive: true });
    rmSync(program);
    symlinkSync(join(folder, 'new/dist/bin/agent.js'), program);
    return cli;
  }

  it.each(['reeve', 'agent'])('is reported before the next start, under the name %s', async (name) => {
    const cli = await upgraded(name, 'run');
    const fix = `install -D -m 644 /dev/null ${PLAIN_FILE}`;
    const check = await cli('config', 'check', '-json');
    const health = await cli('health');
    const restart = await cli('restart');
    expect(check).toMatchObject({ code: 1, stdout: expect.stringContaining('ERR_NO_GOSSIP_KEY') });
    expect(health).toMatchObject({ code: 1, stdout: expect.stringContaining(fix) });
    expect(restart).toMatchObject({ code: 1, stderr: expect.stringContaining(fix) });
  });

  it.each([
    ['with consent', 'reeve', 'run', { REEVE_PLAIN: '1' }],
    ['under the name serf', 'serf', 'agent', {}],
  ])('is not reported %s', async (_, name, command, variables) => {
    const cli = await upgraded(name, command, variables);
    expect(await cli('config', 'check')).toMatchObject({ code: 0 });
    expect((await cli('health')).stdout).not.toContain(PLAIN_FILE);
  });
});
