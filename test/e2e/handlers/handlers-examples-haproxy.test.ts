import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, get, type Server } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, test } from 'vitest';
import { ipBytes } from '../../../src/base/address.ts';
import type { MemberEventType } from '../../../src/events/event.ts';
import { parseSerfEntry } from '../../../src/handlers/config/serf-entry.ts';
import { deliver } from '../../../src/handlers/dispatch.ts';
import { HandlerRunner } from '../../../src/handlers/runner.ts';
import { SYSTEM_CLOCK } from '../../../src/runtime/platform.ts';
import { systemRandom } from '../../../src/runtime/system.ts';
import { folderOfTest } from '../../support/folder.ts';
import { describeWithHaproxy, HAPROXY_BIN } from '../../support/interop.ts';
import { clusterFacts } from '../../support/member.ts';
import { until } from '../../support/until.ts';
import { member } from '../../unit/events/samples.ts';
import { fakeView } from '../../unit/handlers/member-events/ledger/fake-view.ts';

const example = fileURLToPath(new URL('../../../handlers-examples/scripts/haproxy/', import.meta.url));

let folder = '';
let config = '';

beforeEach(() => {
  folder = folderOfTest();
  config = join(folder, 'haproxy.cfg');
});

function handle(event: string, input: string, env: Record<string, string> = {}) {
  return spawnSync(process.execPath, [join(example, 'haproxy.mjs')], {
    input,
    encoding: 'utf8',
    timeout: 30_000,
    env: {
      PATH: process.env['PATH'],
      SERF_EVENT: event,
      HAPROXY_CFG: config,
      HAPROXY_PROGRAM: HAPROXY_BIN,
      HAPROXY_RELOAD: `echo x >> ${folder}/reloads`,
      ...env,
    },
  });
}

const line = (name: string, address: string, role = 'web', tags = `role=${role}`): string =>
  `${name}\t${address}\t${role}\t${tags}\n`;

const servers = (): string[] =>
  readFileSync(config, 'utf8')
    .split('\n')
    .filter((one) => /^\s*server /.test(one))
    .map((one) => one.trim().split(' ').slice(1, 3).join(' '));

const reloads = (): number =>
  existsSync(join(folder, 'reloads')) ? readFileSync(join(folder, 'reloads'), 'utf8').length / 2 : 0;

describeWithHaproxy('haproxy handler', () => {
  test('lists members of the role in order, removes failed members immediately, and applies address and tag changes', () => {
    handle('member-join', line('b', '10.0.0.2') + line('a', '10.0.0.1') + line('db', '10.0.0.9', 'db'));
    expect(servers()).toEqual(['a 10.0.0.1:80', 'b 10.0.0.2:80']);
    handle('member-failed', line('a', '10.0.0.1'));
    expect(servers()).toEqual(['b 10.0.0.2:80']);
    handle('member-join', line('a', 'fd00::1', 'web', 'role=web,port=8080'));
    expect(servers()).toEqual(['a [fd00::1]:8080', 'b 10.0.0.2:80']);
    handle('member-update', line('b', '10.0.0.2', 'old'));
    expect(servers()).toEqual(['a [fd00::1]:8080']);
    handle('member-leave', line('a', 'fd00::1'));
    expect(servers()).toEqual([]);
    expect(reloads()).toBe(5);
    expect(readdirSync(folder).sort()).toEqual(['haproxy.cfg', 'reloads']);
  });

  test('neither writes nor reloads if the configuration is unchanged', () => {
    handle('member-join', line('a', '10.0.0.1'));
    expect(handle('member-update', line('a', '10.0.0.1') + line('db', '10.0.0.9', 'db')).status).toBe(0);
    expect(reloads()).toBe(1);
  });

  test.each([
    ['a', '10.0.0.1', 'role=web,port=80 backup'],
    ['a', '10.0.0.1', 'role=web,port=0'],
    ['a', '10.0.0.1', 'role=web,port=65536'],
    ['a', '10.0.0.1', 'role=web,port=80\\n    server evil 6.6.6.6:80'],
    ['a', '10.0.0.1', 'role=web,port='],
    ['a', '10.0.0.1', 'note=x,port=81,role=web,port=80'],
    ['a', '10.0.0.1', 'role=web,maint=new disk'],
    ['a', '10.0.0.1', 'role=web,health=failing'],
    ['a b', '10.0.0.1', 'role=web'],
    ['a"', '10.0.0.1', 'role=web'],
    ['@SERVERS@', '10.0.0.1', 'role=web'],
    ['$&', '10.0.0.1', 'role=web'],
    ['a', '10.0.0', 'role=web'],
  ])('omits %j at %j with tags %j, logs the omission, and lists the other members', (name, address, tags) => {
    const run = handle('member-join', line(name, address, 'web', tags) + line('ok', '10.0.0.2'));
    expect(run).toMatchObject({ status: 0, stderr: expect.stringContaining('left out') });
    expect(servers()).toEqual(['ok 10.0.0.2:80']);
  });

  test('a member with a comma in another tag is still listed', () => {
    handle('member-join', line('a', '10.0.0.1', 'web', 'note=x,y=z,w,role=web,port=81'));
    expect(servers()).toEqual(['a 10.0.0.1:81']);
  });

  test('keeps the old configuration if HAProxy rejects the new configuration', () => {
    handle('member-join', line('a', '10.0.0.1'));
    const before = readFileSync(config, 'utf8');
    writeFileSync(join(folder, 'template'), 'backend web\n  bogus directive\n  @SERVERS@ check\n');
    const run = handle('member-join', line('b', '10.0.0.2'), { HAPROXY_TEMPLATE: join(folder, 'template') });
    expect(run).toMatchObject({ status: 1, stderr: expect.stringContaining('haproxy refuses') });
    expect(readFileSync(config, 'utf8')).toBe(before);
    expect(reloads()).toBe(1);
  });

  test('fails if the template has no @SERVERS@ placeholder', () => {
    writeFileSync(join(folder, 'template'), 'backend web\n');
    const run = handle('member-join', line('a', '10.0.0.1'), { HAPROXY_TEMPLATE: join(folder, 'template') });
    expect(run).toMatchObject({ status: 1, stderr: expect.stringContaining('no line with @SERVERS@') });
  });

  test('a failed reload rolls the file back and is retried at the next event', () => {
    handle('member-join', line('a', '10.0.0.1'));
    const run = handle('member-join', line('b', '10.0.0.2'), { HAPROXY_RELOAD: 'echo no >&2; false' });
    expect(run).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('the old configuration is back: no'),
    });
    expect(servers()).toEqual(['a 10.0.0.1:80']);
    expect(handle('member-join', line('b', '10.0.0.2')).status).toBe(0);
    expect(servers()).toEqual(['a 10.0.0.1:80', 'b 10.0.0.2:80']);
    expect(reloads()).toBe(2);
  });

  test('recovers from a run that was killed between the swap and the reload', () => {
    handle('member-join', line('a', '10.0.0.1'));
    writeFileSync(`${config}.reeve-reload`, '');
    handle('member-update', line('a', '10.0.0.1'));
    expect(reloads()).toBe(2);
    handle('member-update', line('a', '10.0.0.1'));
    expect(reloads()).toBe(2);
  });

  test('lists all live members despite missed events if it can query an agent', () => {
    const members = [
      { name: 'a', addr: '10.0.0.1:7946', status: 'alive', tags: { role: 'web', port: '81' } },
      { name: 'f', addr: '10.0.0.2:7946', status: 'failed', tags: { role: 'web' } },
      { name: 'd', addr: '10.0.0.3:7946', status: 'alive', tags: {} },
    ];
    writeFileSync(join(folder, 'agent'), `#!/bin/sh\necho '${JSON.stringify({ members })}'\n`, {
      mode: 0o755,
    });
    handle('member-join', line('ghost', '10.0.0.4'));
    handle('member-leave', line('x', '10.0.0.5'), { REEVE_AGENT: join(folder, 'agent') });
    expect(servers()).toEqual(['a 10.0.0.1:81']);
  });

  test('serves real requests after a server is added and then killed', {
    timeout: 60_000,
  }, async () => {
    await using cluster = await startCluster();
    const { dispatch, names, loaded, kill } = cluster;
    dispatch('member-join', 'one');
    await until('the first server answers', () => names().has('one'));
    await loaded(2);
    dispatch('member-join', 'two');
    await until('the second server answers', () => names().has('two'));
    await loaded(3);
    await kill('two');
    dispatch('member-failed', 'two');
    await until('the list converges', () => servers().length === 1, { failFast: true });
    await loaded(4);
    await cluster.settled();
    const failures = cluster.failures();
    const answers = cluster.answers();
    await until('a hundred more answers', () => cluster.answers() >= answers + 100);
    expect(cluster.failures()).toBe(failures);
    expect(names()).toEqual(new Set(['one']));
  });
});

const ADDRESSES = { one: '127.41.7.2', two: '127.41.7.3' } as const;
const FRONT = { host: '127.41.7.1', port: 18_041 };
const BACKEND_PORT = 18_042;
const REQUEST_INTERVAL_MS = 10;

/** Starts HAProxy, two backend servers, a runner with the handler, and a steady stream of requests. */
async function startCluster() {
  const backends = new Map<string, Server>();
  for (const [name, address] of Object.entries(ADDRESSES)) {
    const server = createServer((_request, response) => response.end(name));
    await new Promise<void>((resolve) => server.listen(BACKEND_PORT, address, resolve));
    backends.set(name, server);
  }
  const template = join(folder, 'template');
  writeFileSync(
    template,
    `global
  stats socket ${folder}/stats mode 600 level admin expose-fd listeners
defaults
  mode http
  timeout connect 1s
  timeout client 5s
  timeout server 5s
  option redispatch
frontend front
  bind ${FRONT.host}:${FRONT.port}
  default_backend web
backend web
  balance roundrobin
  @SERVERS@ check inter 500ms
`,
  );
  writeFileSync(config, readFileSync(template, 'utf8').replace(/ *@SERVERS@.*\n/, ''));
  const haproxy = spawn(HAPROXY_BIN ?? 'haproxy', ['-W', '-f', config], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = new Promise<void>((resolve) => haproxy.once('exit', () => resolve()));
  let output = '';
  haproxy.stderr.on('data', (chunk) => {
    output += chunk;
  });
  const catchesUsr2 = () => /^SigCgt:.*[89a-f]..$/m.test(readFileSync(`/proc/${haproxy.pid}/status`, 'utf8'));
  /** The master ignores the reload signal while it loads, and for a moment after it has logged its success. */
  const loaded = (times: number) =>
    until(() => output.split('Loading success').length > times && catchesUsr2(), {
      context: () => output,
      failFast: true,
    });
  await loaded(1);
  const runner = startRunner(template, haproxy);
  const load = startLoad();
  return {
    names: load.names,
    failures: load.failures,
    answers: load.answers,
    loaded,
    settled: () =>
      until('the handler is done', () =>
        runner.handlers.map(({ status }) => status).every((one) => !one.running),
      ).then(load.calm),
    dispatch: (type: MemberEventType, name: keyof typeof ADDRESSES) => {
      const tags = new Map([
        ['role', 'web'],
        ['port', String(BACKEND_PORT)],
      ]);
      deliver(runner, { type, members: [member(name, { addr: ipBytes(ADDRESSES[name])!, tags })] });
    },
    kill: (name: string) => closeServer(backends.get(name)!),
    async [Symbol.asyncDispose]() {
      await load.stop();
      await runner.stop();
      haproxy.kill('SIGTERM');
      const hard = setTimeout(() => haproxy.kill('SIGKILL'), 5_000);
      await exited;
      clearTimeout(hard);
      for (const server of backends.values()) await closeServer(server);
    },
  };
}

function startRunner(template: string, haproxy: ChildProcess): HandlerRunner {
  const settings = [
    `HAPROXY_CFG=${config}`,
    `HAPROXY_TEMPLATE=${template}`,
    `HAPROXY_PROGRAM=${HAPROXY_BIN}`,
    `HAPROXY_RELOAD='kill -USR2 ${haproxy.pid}'`,
  ];
  const filter = 'member-join,member-leave,member-failed,member-update,member-reap';
  return new HandlerRunner({
    serfEntries: [
      parseSerfEntry(`${filter}=${settings.join(' ')} exec '${process.execPath}' '${example}haproxy.mjs'`),
    ],
    context: {
      self: () => ({ name: 'balancer', tags: new Map() }),
      clock: SYSTEM_CLOCK,
      random: systemRandom(),
      view: fakeView(),
      facts: () => clusterFacts([], { nobodyToJoin: true }),
      respond: () => {},
      log: (level, text) => {
        if (level === 'ERR' || level === 'WARN') process.stderr.write(`[${level}] ${text}\n`);
      },
    },
  });
}

/** Sends requests to the frontend continuously, and records which servers have responded recently. */
function startLoad() {
  let recent: string[] = [];
  let answers = 0;
  let failures = 0;
  let stopped = false;
  const loop = async (): Promise<void> => {
    while (!stopped) {
      const name = await ask();
      if (name === undefined) failures += 1;
      else {
        answers += 1;
        recent = [...recent, name].slice(-50);
      }
      await sleep(REQUEST_INTERVAL_MS);
    }
  };
  const done = loop();
  return {
    names: () => new Set(recent),
    answers: () => answers,
    failures: () => failures,
    /** Waits until only the new worker answers. */
    calm: async () => {
      const from = answers;
      await until('fifty answers after the change', () => answers >= from + 50);
    },
    stop: () => {
      stopped = true;
      return done;
    },
  };
}

function ask(): Promise<string | undefined> {
  return new Promise((resolve) => {
    const request = get({ ...FRONT, agent: false, timeout: 5_000 }, (response) => {
      let body = '';
      response.on('data', (chunk) => {
        body += chunk;
      });
      response.on('end', () => resolve(response.statusCode === 200 ? body : undefined));
      response.on('error', () => resolve(undefined));
    });
    request.on('timeout', () => request.destroy());
    request.on('error', () => resolve(undefined));
  });
}

function closeServer(server: Server): Promise<void> {
  server.closeAllConnections();
  return new Promise((resolve) => server.close(() => resolve()));
}
