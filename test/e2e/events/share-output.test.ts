import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

/** The error line of a handler with `share_output` reaches the sender of an event, and no reader with less access. */

const NET = '127.141.2';
const LINE = 'disk-is-full';
const folder = folderOfFile();
const urlOf = ({ ip }: Daemon, path: string): string => `http://${ip}:7470${path}`;
let sender: Daemon;
let web: Daemon;

beforeAll(async () => {
  writeFileSync(
    join(folder, 'fail'),
    `echo >>${folder}/runs; echo "${LINE} $(wc -l <${folder}/runs)" >&2; exit 3`,
  );
  const failing = { run: `sh ${folder}/fail`, share_output: true };
  const handlers = {
    deploy: { ...failing, events: ['user:deploy'], retry: { attempts: 2, backoff: '10ms' } },
    load: { ...failing, events: ['query:load'] },
  };
  writeFileSync(join(folder, 'web.json'), JSON.stringify({ handlers }));
  const start = (name: string, ip: string, ...args: string[]): Promise<Daemon> =>
    startReeve({ name, ip, args: [LAN, `-http-addr=${ip}:7470`, ...args] });
  sender = await start('sender', `${NET}.1`);
  web = await start('web', `${NET}.2`, `-config-file=${folder}/web.json`, `-join=${sender.ip}`);
  await waitForMember(sender, 'web', 'alive');
});
afterAll(stopAll);

it("shows the last attempt's error line to the sender, also later", async () => {
  for (const flag of ['-wait', '-results'])
    expect(await sender.cli(['event', flag, 'deploy'])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining(`handler 'deploy': exit status 3: ${LINE} 2;`),
    });
});

it('shares nothing for a query', async () => {
  const { stdout, stderr } = await sender.cli(['query', '-strict', '-node=web', 'load']);
  expect(stdout + stderr).toContain('exit status 3');
  expect(stdout + stderr).not.toContain(LINE);
});

it('keeps the line out of status, health and the history', async () => {
  await until(async () => (await sender.cli(['status'])).stdout.includes("handler 'deploy'"));
  for (const agent of [sender, web])
    for (const command of ['status', 'health', 'history', 'why web']) {
      const { stdout, stderr } = await agent.cli([...command.split(' '), '-json']);
      expect(JSON.parse(stdout), command).toBeDefined();
      expect(stdout + stderr, command).not.toContain(LINE);
    }
});

it('keeps the line out of every HTTP endpoint and the event stream', async () => {
  const { paths } = await (await fetch(urlOf(web, '/v1/openapi.json'))).json();
  expect(Object.keys(paths)).toEqual(expect.arrayContaining(['/v1/handlers', '/v1/events', '/v1/health']));
  for (const agent of [sender, web]) {
    for (const path of [...Object.keys(paths), '/metrics', '/livez', '/readyz']) {
      const response = await fetch(urlOf(agent, path.replace(/\{\w+\}/, 'web')));
      expect(await response.text(), path).not.toContain(LINE);
    }
    const stream = await fetch(urlOf(agent, '/v1/events'), { headers: { accept: 'text/event-stream' } });
    await sender.cli(['event', '-wait', 'deploy']);
    await sender.cli(['event', `end-of-${agent.name}`]);
    let text = '';
    for await (const chunk of stream.body) {
      text += Buffer.from(chunk).toString();
      if (text.includes(`end-of-${agent.name}`)) break;
    }
    expect(text).toContain('deploy');
    expect(text).not.toContain(LINE);
  }
});
