// What a target lets other members do, as seen by a peer that has the gossip key and skips the CLI.

import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { TOPICS } from '../../../src/features/remote/topics.ts';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { Topics } from '../../../src/system/platform/topics.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

const KEY = Buffer.alloc(32, 9);
const IP = '127.198.1.1';
const RERUN = { name: 'purge', run: 0, lost: 'flush' };
const READS = [
  ...['purge', 'notify.sh', 'nosuch'].flatMap((name) => [
    ['handler-log', { name, limit: 0 }],
    ['handler-lost', { name }],
    ['handler-rerun', { ...RERUN, name }],
    ['handler-rerun', { ...RERUN, name, lost: 'other' }],
  ]),
  ['inventory', {}],
] as [string, object][];
const CHANGES = [
  ['handler-dismiss', { event: 'flush' }],
  ['handler-dismiss-all', { name: 'purge' }],
  ['reload', {}],
] as [string, object][];

afterEach(stopAll);

/** Starts an agent whose two handlers have failed twice on `flush`, and a peer. */
async function rig(config: object = {}, handler: object = {}, hasKey = true) {
  const folder = folderOfTest();
  const script = join(folder, 'notify.sh');
  writeFileSync(
    script,
    `#!/bin/sh\necho >>${folder}/runs\necho s3cret-out; echo s3cret-error >&2\ntest -e ${folder}/fixed\n`,
  );
  chmodSync(script, 0o700);
  const entry = `user:flush=${script} s3cret-entry`;
  const handlers = { purge: { events: ['user:flush'], run: `${script} s3cret-argument`, ...handler } };
  const configure = (more: object) =>
    writeFileSync(
      join(folder, 'config.json'),
      JSON.stringify({
        ...(hasKey && { encrypt_key: KEY.toString('base64') }),
        handlers,
        event_handlers: [entry],
        ...more,
      }),
      { mode: 0o600 },
    );
  configure(config);
  const agent = await startReeve({
    name: 'web1',
    ip: IP,
    args: [`-config-file=${folder}/config.json`, `-state-dir=${folder}/state`],
  });
  for (const payload of ['s3cret-first', 's3cret-second'])
    await agent.cli(['event', '-wait', 'flush', payload]);
  const peer = await NodeHandle.start(systemPlatform(), {
    nodeName: 'peer',
    bind: { ip: '127.198.1.2', port: 7946 },
    ...(hasKey && { keys: [KEY] }),
  });
  onTestFinished(() => peer.shutdown());
  await peer.join([`${IP}:7946`]);
  const requests = new Topics(peer.direct).requests(TOPICS);
  const ask = (operation: string, request: unknown) =>
    requests.ask('web1', 'operation', { operation, request }, { timeoutMs: 20_000 });
  const askAll = async (list: readonly [string, unknown][]) => {
    const answers = [];
    for (const [operation, request] of list) answers.push(await ask(operation, request));
    return answers;
  };
  const runs = (): number => readFileSync(join(folder, 'runs'), 'utf8').length;
  return { agent, folder, entry, configure, ask, askAll, runs };
}

it('by default, shares no command, path, output or payload, and refuses changes', async () => {
  const { agent, folder, entry, ask, askAll, runs } = await rig();
  const text = JSON.stringify(await askAll(READS));
  expect(text).toContain('exit status 1');
  expect(text).not.toContain('s3cret');
  expect(text).not.toContain(folder);
  expect(await askAll(CHANGES)).toEqual(CHANGES.map(() => ({ code: 'ERR_REMOTE_ADMIN' })));

  const before = runs();
  const refused: [string, unknown][] = [
    ['handler-rerun', { name: 'purge', run: 0 }],
    ['handler-rerun', { ...RERUN, lost: '' }],
    ['handler-rerun', { ...RERUN, run: 1 }],
    ['handler-rerun', { ...RERUN, callers: ['1:1'] }],
    ['handler-rerun-all', { name: 'purge' }],
    ['handler-log', { name: entry, limit: 0 }],
    ['handler-log', null],
    ...['handlers', 'join-info', 'restart', 'on-members', 'constructor'].map((name): [string, unknown] => [
      name,
      {},
    ]),
  ];
  expect(await askAll(refused)).toEqual(refused.map(() => ({ code: 'ERR_REMOTE_REQUEST' })));
  expect(runs()).toBe(before);

  writeFileSync(join(folder, 'fixed'), '');
  await Promise.all([ask('handler-rerun', RERUN), ask('handler-rerun', RERUN)]);
  expect(await ask('handler-rerun', RERUN)).toEqual({ code: 'ERR_HANDLER_OVERTAKEN' });
  expect(runs()).toBe(before + 1);
  await until(() => /'peer' \(unverified name\) requests handler-rerun/.test(agent.logs()));
});

it('shares one error line of a handler with share_output', async () => {
  const { askAll } = await rig({}, { share_output: true });
  const text = JSON.stringify(await askAll(READS));
  expect(new Set(text.match(/[\w :]*s3cret-\w+/g))).toEqual(new Set(['exit status 1: s3cret-error']));
});

it('with remote_admin, shares output and payloads and accepts changes, until a reload removes the key', async () => {
  const { askAll, ask, configure } = await rig({ remote_admin: true });
  const secrets = new Set(JSON.stringify(await askAll(READS)).match(/s3cret-\w+/g));
  expect([...secrets].sort()).toEqual(['s3cret-error', 's3cret-first', 's3cret-out', 's3cret-second']);
  expect(await ask('handler-dismiss', { event: 'flush' })).toMatchObject({
    reply: { handlers: expect.arrayContaining(['purge']) },
  });
  configure({ nonsense: true });
  expect(await ask('reload', {})).toMatchObject({
    code: 'ERR_RELOAD',
    text: expect.stringContaining('nonsense'),
  });
  configure({});
  expect(await ask('reload', {})).toMatchObject({ reply: { applied: ['remote_admin'] } });
  expect(await ask('reload', {})).toEqual({ code: 'ERR_REMOTE_ADMIN' });
});

it.each([
  ['without a gossip key', {}, false],
  ['while it accepts plaintext', { gossip_verify_incoming: false }, true],
])('refuses everything %s, and advises no command for other hosts', async (_title, config, hasKey) => {
  const { agent, askAll } = await rig({ remote_admin: true, ...config }, {}, hasKey);
  const all = [...READS, ...CHANGES];
  expect(await askAll(all)).toEqual(all.map(() => ({ code: 'ERR_REMOTE_PLAIN' })));
  expect((await agent.cli(['health', '-json'])).stdout).not.toContain('"remote"');
});

it('compares each kind of entry, and advises commands that work from another host', async () => {
  const { agent, folder } = await rig({
    tags: { role: 'web' },
    remote_admin: true,
    duties: { cron: {} },
    checks: { app: { run: 'true' } },
    jobs: { deploy: { run: 'true' } },
  });
  const args = [`-encrypt=${KEY.toString('base64')}`, `-join=${IP}`, '-tag=role=web'];
  const seat = await startReeve({ name: 'web2', ip: '127.198.1.3', args });
  const diff = await seat.cli(['diff']);
  expect(diff.code).toBe(1);
  for (const entry of ['handler purge', 'handler notify.sh', 'job deploy', 'check app', 'duty cron'])
    expect(diff.stdout).toContain(`${entry}: missing on web2`);
  expect(diff.stdout).toContain('peer (an application)');

  writeFileSync(join(folder, 'fixed'), '');
  const { stdout } = await seat.cli(['status']);
  const commands = stdout
    .matchAll(/ reeve (handlers \w+ purge .*-node=web1)$/gm)
    .map(([, line = '']) => line)
    .toArray();
  expect(commands).toContain('handlers rerun purge -lost=flush -node=web1');
  for (const line of commands) expect(await seat.cli(line.split(' '))).toMatchObject({ code: 0 });
  expect((await agent.cli(['health'])).stdout).not.toContain("handler 'purge' failed");
});
