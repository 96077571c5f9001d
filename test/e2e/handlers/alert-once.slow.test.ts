import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterEach, expect, it } from 'vitest';
import { type Daemon, reeveCommand, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

it("sends one alert with the manual's example if the owner dies, and alerts if no owner is known", async () => {
  const folder = folderOfTest();
  const programs = {
    sudo: 'exec "$@"',
    curl: `echo "$*" >> ${folder}/alerts`,
    reeve: `[ ! -e ${folder}/status ] || exit $(cat ${folder}/status); exec ${reeveCommand().join(' ')} "$@"`,
  };
  for (const [name, line] of Object.entries(programs))
    writeFileSync(`${folder}/${name}`, `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  const [block] = blocksUnder('docs/monitoring.md', '## Chat notifications', 'sh');
  const agents: Daemon[] = [];
  for (const n of [1, 2, 3]) {
    const [name, ip, etc] = [`web${n}`, `127.138.206.${n}`, `${folder}/etc${n}`];
    const env = { PATH: `${folder}:${process.env['PATH']}`, REEVE_RPC_ADDR: `${ip}:7373` };
    mkdirSync(etc, { mode: 0o755 });
    agents.push(
      await startReeve({
        name,
        ip,
        env,
        args: ['-profile=lan', `-config-dir=${etc}`, '-join=127.138.206.1'],
      }),
    );
    execFileSync('sh', ['-ec', `umask 022\n${block.replaceAll('/etc/reeve', etc)}`], { env });
  }
  const json = async (agent: Daemon, command: string) =>
    JSON.parse((await agent.cli([command, '-json'])).stdout);
  const owner = await until(
    'one owner',
    async () => {
      const views = await Promise.all(
        agents.map(async (agent) => (await json(agent, 'duty')).duties[0].owners),
      );
      return agents.find(({ name }) =>
        views.every((owners) => owners.length === 1 && owners[0].node === name),
      );
    },
    60_000,
  );
  process.kill(owner.pid, 'SIGKILL');
  const survivors = agents.filter((agent) => agent !== owner);
  for (const agent of survivors)
    await until(
      'the run',
      async () => (await json(agent, 'handlers')).handlers[0].last?.state === 'ok',
      60_000,
    );
  const alerts = () => readFileSync(`${folder}/alerts`, 'utf8').match(/(?<=member-failed: )\w+/g);
  expect(alerts()).toEqual([owner.name]);

  for (const [status, code] of [
    [75, 0],
    [1, 1],
  ]) {
    writeFileSync(`${folder}/status`, `${status}`);
    expect(await survivors[0]?.cli(['handlers', 'rerun', 'tell'])).toMatchObject({ code });
    expect(alerts()).toEqual([owner.name, owner.name]);
  }
}, 180_000);
