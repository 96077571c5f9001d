import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AGENT, startReeve, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';

const IP = '127.112.1.1';
const RPC = `${IP}:7373`;
const READY_MS = 20_000;
const BASH_MS = 40_000;

/** `script` (util-linux) gives bash the terminal without which it completes nothing. */
const HAS_TERMINAL = spawnSync('script', ['-qec', 'bash --version', '/dev/null']).status === 0;

const folder = mkdtempSync(join(tmpdir(), 'reeve-completion-'));
const env = {
  ...process.env,
  PATH: `${folder}:${process.env['PATH']}`,
  SERF_RPC_ADDR: RPC,
  INPUTRC: '/dev/null',
};

/** What a person sees who types this into bash, tabs included. */
function typed(lines: readonly string[]): Promise<string> {
  const child = spawn('script', ['-qec', 'bash --norc --noprofile -i', '/dev/null'], { cwd: folder, env });
  const limit = setTimeout(() => child.kill('SIGKILL'), BASH_MS);
  let screen = '';
  child.stdout.on('data', (data: Buffer) => {
    screen += data.toString();
  });
  child.stdin.end(`${['. ./agent.bash', ...lines, 'exit'].join('\n')}\n`);
  return new Promise((resolve) =>
    child.once('close', () => {
      clearTimeout(limit);
      resolve(screen);
    }),
  );
}

describe.skipIf(!HAS_TERMINAL)('bash', () => {
  beforeAll(async () => {
    symlinkSync(AGENT, join(folder, 'reeve'));
    writeFileSync(join(folder, 'agent.bash'), execFileSync(AGENT, ['completion', 'bash']));
    writeFileSync(join(folder, 'outage-1.json'), '{"nodes": 4, "duration": "1s"}');
    await startReeve({ name: 'only-one', ip: IP });
  });

  afterAll(async () => {
    await stopAll();
    removeFolder(folder);
  });

  it('completes a command and its flag', async () => {
    expect(await typed(['reeve vers\t-form\tjso\t'])).toContain('"protocol": {');
  });

  it('completes a value and a file behind an equals sign', async () => {
    expect(await typed(['reeve sim -scen\t outa\t-prof\tloc\t'])).toContain('4 nodes · local');
    expect(await typed(['reeve sim -scenario=outa\t'])).toContain('4 nodes · lan');
  });

  it('completes the name of a member', async () => {
    // Completion waits only half a second for the agent, which a busy machine can exceed. The preload extends that timer.
    writeFileSync(
      join(folder, 'long-timeout.cjs'),
      `const start = setTimeout;
      globalThis.setTimeout = (action, ms, ...rest) => start(action, ms === 500 ? ${READY_MS} : ms, ...rest);`,
    );
    const preload = 'export NODE_OPTIONS=--require=./long-timeout.cjs';
    expect(await typed([preload, 'reeve rtt onl\t only-one'])).toContain(
      'Estimated only-one <-> only-one rtt',
    );
  });
});
