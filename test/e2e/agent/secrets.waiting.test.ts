import { mkdtempSync, writeFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { OPERATION_LIST } from '../../../src/api/operations.ts';
import { ENDPOINTS } from '../../../src/features/consul/endpoints.ts';
import { openApiDocument } from '../../../src/servers/http/openapi.ts';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { COMMANDS, OTHERS_MAY } from '../../../src/servers/rpc/protocol.ts';
import { isOpenToAll } from '../../../src/servers/rpc/server/permissions.ts';
import { startProgram, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { FOREIGN_UID, needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';
import { RawClient } from '../../unit/servers/rpc/harness.ts';

/** Plants a secret in the output of each kind of program, and searches everything that an unprivileged client can read. */

const parent = folderOfFile();
afterAll(stopAll);

const peerOf = (ip: string) => `${ip}0`;

const [PROXY_PORT, HTTP_PORT, CONSUL_PORT] = [7374, 7470, 8500];
const SECRET = /sesame-\w+/g;
const KINDS = 'entry classic persistent state check rejected staged reload verify acquired probe job source';

/** The clients of a proxy have the permissions of its user. */
const PROXY = `net.createServer({ noDelay: true }, (client) => stream.pipeline(client, net.connect(7373, process.argv[1]), client, () => {}))
  .listen(${PROXY_PORT}, process.argv[1], () => console.log('ready'))`;

/** The command itself does not contain the secret. */
const failing = (kind: string) => `s=sesame; echo $s-${kind}; echo $s-${kind} >&2; exit 3`;

function configIn(folder: string, ip: string) {
  const template = `${folder}/template`;
  writeFileSync(template, '{% for m in members %}{{ m.name }}\n{% endfor %}');
  const renderer = (name: string, step: string, script = failing(name)) => ({
    template,
    target: `${folder}/${name}`,
    [step]: ['/bin/sh', '-c', script],
  });
  const picky = `grep -q peer "$REEVE_STAGED" || exit 0; ${failing('rejected')}`;
  return {
    state_dir: `${folder}/state`,
    http_addr: `${ip}:${HTTP_PORT}`,
    consul_addr: `${ip}:${CONSUL_PORT}`,
    retry_join: [`exec:${failing('source')}`, peerOf(ip)],
    event_handlers: [`*=${failing('entry')}`],
    handlers: Object.fromEntries(
      ['classic', 'persistent', 'state'].map((kind) => [kind, { kind, run: failing(kind) }]),
    ),
    checks: { web: { run: failing('check') } },
    services: { web: { port: 80, checks: ['web'] } },
    renderers: {
      rejected: { ...renderer('rejected', 'check', picky), leave_out_rejected: true },
      staged: renderer('staged', 'check'),
      reload: renderer('reload', 'reload'),
      verify: renderer('verify', 'verify'),
    },
    duties: {
      web: { run: failing('acquired'), grace: '2s' },
      probed: { run: 'true', grace: '2s', verify: failing('probe'), verify_interval: '1s' },
    },
    jobs: { deploy: { run: failing('job'), signers: 'none' } },
  };
}

/** Returns the ID of the job's run, once root can read every secret. */
async function plantSecrets(level: string, ip: string): Promise<string> {
  const folder = mkdtempSync(`${parent}/`);
  writeFileSync(`${folder}/agent.json`, JSON.stringify(configIn(folder, ip)));
  await startReeve({ name: 'peer', ip: peerOf(ip) });
  const args = [`-config-file=${folder}/agent.json`, `-rpc-others=${level}`];
  const agent = await startReeve({ name: 'one', ip, args, binary: process.env['REEVE_BINARY'] });
  await using root = await RpcClient.connect({ address: { host: ip, port: 7373 } });
  await until('the join', async () => (await root.members()).length === 2);
  await root.event('web');
  await agent.cli(['job', 'run', '-node=one', 'deploy']);
  const missing = async () => {
    const runs = await root.call('handler-log', { name: 'deploy', limit: 1 });
    const text = agent.logs() + JSON.stringify([runs, await root.call('checks')]);
    return KINDS.split(' ').filter((kind) => !text.includes(`sesame-${kind}`));
  };
  await vi.waitFor(async () => expect(await missing()).toEqual([]), { timeout: 60_000, interval: 250 });
  return (await root.call('jobs')).runs[0].id;
}

async function connectAsOther(ip: string): Promise<RawClient> {
  const client = await RawClient.connect({ host: ip, port: PROXY_PORT });
  await client.handshake();
  return client;
}

async function askRpc(shared: RawClient, command: string, fields: object): Promise<string> {
  // The records of a stream would be taken for later replies. The log and query responses may contain output.
  using own = ['stream', 'monitor', 'query'].includes(command)
    ? await connectAsOther(shared.socket.remoteAddress)
    : undefined;
  const client = own ?? shared;
  const { request, answer } = COMMANDS[command];
  const reply = await client.ask(command, 1, request ? fields : undefined, answer ? 2 : 1);
  return inspect(reply, { depth: null, maxStringLength: null });
}

describe('the output of programs', needs('root', '/proc', '127.0.0.0/8'), () => {
  it.concurrent.each(OTHERS_MAY)(
    'is in no RPC reply and on no HTTP route with rpc_others=%s',
    async (level) => {
      const ip = `127.193.1.${OTHERS_MAY.indexOf(level) + 1}`;
      const proxy = startProgram([process.execPath, '-e', PROXY, ip], { uid: FOREIGN_UID, cwd: '/' });
      const id = await plantSecrets(level, ip);
      await until('the proxy', () => proxy.output().includes('ready'));
      const replies: Record<string, string> = {};
      const names = ['', 'one', 'peer', 'web', 'probed', 'any', id];

      const paths = [
        ...OPERATION_LIST.flatMap(([, { http }]) => http?.path ?? []),
        ...Object.keys(openApiDocument().paths),
      ];
      const urls = names.flatMap((name) => [
        ...paths.map((path) => `${HTTP_PORT}${path.replace(/\{\w+\}/, name)}`),
        ...ENDPOINTS.map(({ path, subject }) => `${CONSUL_PORT}${path}${subject ? `/${name}` : ''}`),
      ]);
      // Every client that the HTTP servers admit gets the same response.
      for (const url of new Set(urls)) replies[url] = await (await fetch(`http://${ip}:${url}`)).text();

      using client = await connectAsOther(ip);
      const wait = await askRpc(client, 'event-send', { Name: 'web', TimeoutMs: 60_000 });
      const Id = /"id":"(.*?)"/.exec(wait)?.[1];
      if (Id !== undefined)
        await until("the event's result", async () => {
          replies['result'] = await askRpc(client, 'event-results', { Id });
          return replies['result'].includes('exit status 3');
        });
      // COMMANDS has Serf's commands and every RPC operation. Those that can change the agent come last.
      const commands = [...OTHERS_MAY, 'never'].flatMap((access) =>
        Object.keys(COMMANDS).filter((name) => COMMANDS[name].others === access && name !== 'leave'),
      );
      for (const command of commands) {
        const isNamed = isOpenToAll(command, level) && COMMANDS[command].request;
        for (const Name of isNamed ? names : ['']) {
          const fields = { Name, Id: Name === id ? id : '', Member: 'one', TimeoutMs: 1 };
          replies[`${command} ${Name}`] = await askRpc(client, command, fields);
        }
      }

      const leaks = Object.entries(replies).flatMap(([asked, text]) =>
        (text.match(SECRET) ?? []).map((secret) => `${asked}: ${secret}`),
      );
      expect(leaks).toEqual([]);
      expect(commands.filter((name) => !replies[`${name} `].includes('Permission denied'))).toEqual(
        commands.filter((name) => isOpenToAll(name, level)),
      );
      expect(replies[`${HTTP_PORT}/v1/renderers`]).toContain('"why":"the check rejects the member: exit 3"');
      expect(replies[`${HTTP_PORT}/metrics`]).toContain('reeve_');
    },
  );
});
