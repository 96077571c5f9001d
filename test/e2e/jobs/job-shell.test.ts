import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text.ts';
import { LAN, reeveCommand, runProgram, spawnReeve, startReeve, stopAll } from '../../support/agents.ts';
import { publicJobs } from '../../support/public-jobs.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** Tests how `reeve job` behaves in a real shell, with three agents. */

const NET = '127.133.5';
const WEB = { web1: `${NET}.11`, web2: `${NET}.12` };

const folder = mkdtempSync(join(tmpdir(), 'reeve-job-shell-'));
const file = (...path: string[]): string => join(folder, ...path);
const ENV = { REEVE_RPC_ADDR: `${NET}.1:7373` };
const REEVE = `reeve() { ${reeveCommand().map(shellWord).join(' ')} "$@"; }; cd ${folder}`;

const shell = (script: string) =>
  runProgram(['bash', '-c', `${REEVE}\n${script}`], { env: ENV, timeoutMs: 60_000 });

beforeAll(async () => {
  const jobs = {
    echo: { run: 'printf "[%s]" "$@"; cat' },
    hold: { run: `until [ -e ${file('release')} ]; do sleep 0.05; done; echo released` },
  };
  writeFileSync(file('jobs.json'), JSON.stringify({ jobs: publicJobs(jobs) }));
  const lb = await startReeve({ name: 'lb', ip: `${NET}.1`, args: [LAN, `-state-dir=${file('lb')}`] });
  const args = [LAN, `-config-file=${file('jobs.json')}`, `-join=${NET}.1`];
  const webs = await Promise.all(
    Object.entries(WEB).map(([name, ip]) =>
      startReeve({ name, ip, args: [...args, `-state-dir=${file(name)}`] }),
    ),
  );
  for (const agent of [lb, ...webs])
    await until('three members', async () => (await agent.members()).size === 3);
}, 60_000);

afterAll(async () => {
  writeFileSync(file('release'), '');
  await stopAll();
  removeFolder(folder);
});

describe('reeve job in a shell', () => {
  it.each([
    ['a slow pipeline', '(sleep 0.7; printf in) | RUN', 'in'],
    ['a file', 'printf in > input; RUN < input', 'in'],
    ['a pipe that stays open without data', 'mkfifo idle; exec 3<> idle; RUN < idle', ''],
  ])('delivers the arguments, and the input from %s', async (_, line, input) => {
    const run = `reeve job run -json -node=web1 echo 007 '' -v -- '$(id)'`;
    const { code, stdout, stderr } = await shell(line.replace('RUN', () => run));
    expect([code, JSON.parse(stdout).targets[0].output], stderr).toEqual([
      0,
      `[007][][-v][--][$(id)]${input}`,
    ]);
  });

  it('detaches when the terminal closes, and follows the run again from another member', async () => {
    // Standard input is an idle socket, as it is for most programs that Node.js starts.
    const child = spawnReeve(['job', 'run', `-rpc-addr=${NET}.1:7373`, 'hold'], { stdio: 'pipe' });
    const id = await until('the ID of the run', () => /^Run (\S+):/m.exec(child.output())?.[1]);
    child.kill('SIGHUP');
    expect(await once(child, 'close')).toEqual([2, null]);
    expect(child.output()).toContain(`reeve job status -follow ${id}`);
    writeFileSync(file('release'), '');
    const { code, stdout } = await shell(`reeve job status -follow ${id} -rpc-addr=${WEB.web2}:7373`);
    expect([code, stdout]).toEqual([0, expect.stringContaining('--- web1, web2 (2 hosts) ---\nreleased\n')]);
  });
});
