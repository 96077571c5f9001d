import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

/** A balancer's files list a host in places that reeve does not manage. */

const NET = '127.133.181';
const folder = folderOfFile();
/** No application listens here. */
const NO_PROBE = '-set probe=off';
const COMMANDS = {
  haproxy: `-set check=true -set reload=true ${NO_PROBE}`,
  nginx: `-set reload=true ${NO_PROBE}`,
};
let lb: Daemon;
let web: Daemon;

function start(name: string, last: number, config: object): Promise<Daemon> {
  const directory = join(folder, name);
  mkdirSync(directory);
  writeFileSync(join(directory, 'agent.json'), JSON.stringify(config));
  return startReeve({
    name,
    ip: `${NET}.${last}`,
    args: [LAN, `-config-dir=${directory}`, `-state-dir=${directory}-state`],
  });
}

async function run(agent: Daemon, command: string): Promise<string> {
  const { code, stdout, stderr } = await agent.cli(command.split(' '));
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

const add = (program: keyof typeof COMMANDS, flags: string): Promise<string> =>
  run(
    lb,
    `recipe add ${program} -config-dir ${folder}/lb -target ${folder}/${program} -tag role=app ${COMMANDS[program]} ${flags}`,
  );

/** The end of a maintenance reaches the balancer's file only after the command has returned. */
const untilListed = (): Promise<boolean> =>
  until(() => {
    const text = readFileSync(join(folder, 'haproxy'), 'utf8');
    return [80, 443].every((port) => text.includes(`server web ${web.ip}:${port}`));
  });

async function drain(): Promise<string> {
  const output = await run(web, 'maint on -wait');
  await run(web, 'maint off');
  await untilListed();
  return output;
}

beforeAll(async () => {
  lb = await start('lb', 1, {});
  const jobs = { deploy: { run: 'true', drain: true, drain_wait: '0s', signers: 'none' } };
  web = await start('web', 2, { jobs, tags: { role: 'app' }, start_join: [lb.ip] });
  await waitForMember(lb, 'web', 'alive');
  const servers = (port: number): string => `server web ${web.ip}:${port}\nserver other ${NET}.9:${port}`;
  const sections = [
    'defaults\nload-server-state-from-file global',
    `backend plain\n${servers(80)}`,
    `backend tls\n${servers(443)}`,
    `backend unrelated\nserver other ${NET}.9:81\nserver web ${web.ip}:81 disabled\n`,
  ];
  writeFileSync(join(folder, 'haproxy'), sections.join('\n'));
});
afterAll(stopAll);

it('warns about another backend until the advised command has adopted it', { timeout: 120_000 }, async () => {
  expect(await add('haproxy', '-dry-run')).toMatch(/'backend plain' in \S+ is not adopted/);
  const added = await add('haproxy', '-set backend=plain -now');
  expect(added.match(/'[\w ]+'(?= in \S+ is not adopted)/g)).toEqual(["'backend tls'"]);
  const command = /preview that with 'reeve (.+?) -dry-run'/.exec(added)![1]!;
  expect(await drain()).toContain(command);
  expect(await run(web, 'job run deploy')).toContain("'backend tls'");
  await untilListed();
  expect(await run(lb, `${command} -now ${COMMANDS.haproxy}`)).not.toContain('not adopted');
  expect(await drain()).not.toContain('not adopted');
});

it('warns about the server state file only if the port changes', async () => {
  expect(await add('haproxy', '-set backend=plain -set port=80 -dry-run')).not.toContain('state file');
  expect(await add('haproxy', '-set backend=plain -set port=81 -dry-run')).toContain(
    'set server plain/NAME addr ADDRESS port 81',
  );
});

it('warns about an include and another upstream in an nginx file', needs({ program: 'nginx' }), async () => {
  const servers = `server ${web.ip}:80;\nserver ${NET}.9:80;`;
  writeFileSync(
    join(folder, 'nginx'),
    `upstream a {\n${servers}\ninclude more/*;\n}\nupstream b {\n${servers}\n}\n`,
  );
  for (const output of [await add('nginx', '-set upstream=a -now'), await drain()]) {
    expect(output).toContain("has 'include more/*'");
    expect(output).toContain('-set upstream=b');
  }
});

it('refuses a drain while another backend serves two selected members', { timeout: 120_000 }, async () => {
  const second = await start('second', 3, { tags: { role: 'app' }, start_join: [lb.ip] });
  const file = join(folder, 'haproxy');
  await until(() => readFileSync(file, 'utf8').split(second.ip).length === 3);
  appendFileSync(file, `backend api\nserver web ${web.ip}:82\nserver second ${second.ip}:82\n`);
  const outputs = [];
  for (const words of ['job run deploy', 'maint on -wait']) {
    const { code, stdout, stderr } = await web.cli(words.split(' '));
    expect(code, stdout + stderr).not.toBe(0);
    outputs.push(stdout + stderr);
    await web.cli(['maint', 'off']);
  }
  const [command, ofMaint] = outputs.map(
    (text) => /preview that with 'reeve (.+?) -dry-run'/.exec(text)?.[1],
  );
  expect(command, outputs[0]).toContain('-set backend=api');
  expect(ofMaint).toBe(command);
  await untilListed();
  await run(lb, `${command} -now ${COMMANDS.haproxy}`);
  expect(await drain()).not.toContain("'backend api'");
});
