import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';

/** Runs the two programs of docs/library.md as printed, beside a real agent. */

const ROOT = join(import.meta.dirname, '../../..');
const POLL = { timeout: 30_000 };

afterEach(stopAll);

function runProgram(source: string, args: readonly string[]) {
  const folder = folderOfTest();
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(ROOT, join(folder, 'node_modules/reeve'));
  writeFileSync(join(folder, 'app.mjs'), source);
  const child = spawn(process.execPath, ['app.mjs', ...args], { cwd: folder });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += bytes));
  const exit = once(child, 'exit').then(([code]) => code);
  return { output: () => output, terminate: () => child.kill('SIGTERM') && exit };
}

/** Sends events until one arrives, because the program misses those from before it has reconnected. */
async function receives(program, agent, word: string): Promise<void> {
  const send = () => agent.cli(['event', '-coalesce=false', 'hello', word]).then(program.output);
  await expect.poll(send, POLL).toContain(`hello ${word}`);
}

it("the RPC client's program survives an upgrade, and a stop and start", { timeout: 120_000 }, async () => {
  const state = folderOfTest();
  const options = { name: 'web1', ip: '127.84.5.1', args: [`-state-dir=${state}`] };
  const [source] = blocksUnder('docs/library.md', '## RPC client', 'mjs');
  const program = runProgram(source, [join(state, 'rpc.sock')]);
  let agent = await startReeve(options);
  await receives(program, agent, 'first');
  await agent.stop();
  agent = await startReeve(options);
  await receives(program, agent, 'started');
  expect((await agent.members()).get('web1').tags).toMatchObject({ app: 'hello' });
  expect((await agent.cli(['restart'])).code).toBe(0);
  await receives(program, agent, 'upgraded');
  expect(await program.terminate()).toBe(0);
});

it("the member's program does too, and leaves on SIGTERM", { timeout: 120_000 }, async () => {
  const options = { name: 'web1', ip: '127.84.5.2', args: ['-event-handler=user:deploy=true'] };
  const [source] = blocksUnder('docs/library.md', '## Embedded member', 'js');
  const program = runProgram(source.replace('127.0.0.1', '127.84.5.3'), ['7947', `${options.ip}:7946`]);
  let agent = await startReeve(options);
  await receives(program, agent, 'first');
  await agent.stop();
  agent = await startReeve(options);
  await receives(program, agent, 'started');
  expect((await agent.cli(['restart'])).code).toBe(0);
  await receives(program, agent, 'upgraded');

  expect(await agent.cli(['event', '-wait', 'deploy'])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^node-7947 +no handler$/m),
  });
  expect(await agent.cli(['event', '-wait', 'hello'])).toMatchObject({
    code: 2,
    stdout: expect.stringMatching(/^node-7947 +unknown .* has subscribed/m),
  });

  expect(await program.terminate()).toBe(0);
  await expect.poll(async () => (await agent.members()).get('node-7947').status).toBe('left');
});
