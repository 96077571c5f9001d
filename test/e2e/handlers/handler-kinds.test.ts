import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { reeveCommand, runProgram, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { needs } from '../../support/machine.ts';

afterEach(stopAll);

it("runs the reference's persistent handler", needs({ program: 'python3' }), async () => {
  const folder = folderOfTest();
  const args = [`-config-dir=${folder}`];
  const agent = await startReeve({ name: 'one', ip: '127.28.6.1', args, env: { PYTHONUNBUFFERED: '' } });
  const [block] = blocksUnder('docs/handler-reference.md', '### Persistent handlers', 'sh');
  const script = block.replaceAll('/etc/reeve', folder).replaceAll('sudo ', '');
  const reeve = `reeve() { ${reeveCommand().join(' ')} "$@"; }`;
  const pasted = await runProgram(['sh', '-ec', `${reeve}\n${script}`], {
    env: { REEVE_RPC_ADDR: agent.rpcAddr },
  });
  expect(pasted).toMatchObject({ code: 0 });
  expect((await agent.cli(['event', '-wait', 'deploy', 'v1'])).code).toBe(0);
  const { stdout } = await agent.cli(['query', '-strict', '-timeout=20s', 'deploys']);
  expect(stdout).toContain("Response from 'one': 1\n");
});

it("keeps a module's short name, and adds its file in every message", async () => {
  const file = join(folderOfTest(), 'notify.mjs');
  writeFileSync(file, "export function handle() { throw new Error('broken'); }");
  const args = [`-event-handler=user:deploy,module=${file}`];
  const agent = await startReeve({ name: 'one', ip: '127.28.6.3', args });
  const output = async (command: string) => (await agent.cli(command.split(' '))).stdout;
  expect(await output('event -wait deploy')).toMatch(/\(module notify.mjs\).*handlers log script'/);
  expect(await output('health')).toMatch(/handler 'script' failed .*\(module notify.mjs\)/);
  expect(await output('history')).toMatch(/script .*\(module notify.mjs\)/);
  expect(await output('handlers log script')).toContain('broken');
  expect(await output('handlers dismiss deploy')).toContain("'script' (module notify.mjs)");
});

describe('a module that responds from a callback', () => {
  const MODULE = `
    const big = 'x'.repeat(2000);
    const steps = {
      timer: (respond) => setTimeout(() => respond(big)),
      promise: (respond) => void Promise.resolve().then(() => respond(big)),
      pending: (respond) => new Promise((resolve) => setTimeout(() => resolve(respond(big)))),
      twice: (respond) => setTimeout(() => [respond('a'), respond('b')]),
      late: (respond) => setTimeout(() => respond('a'), 300),
      shorter: (respond) => setTimeout(() => { try { respond(big); } catch { respond('short'); } }),
      hold: (respond) => { steps.held = respond; },
      fail: () => { setTimeout(() => steps.held('a'), 300); throw new Error('a failed run'); },
    };
    export function handle({ name }, { respond }) {
      const result = steps[name](respond);
      if (name === 'pending') return result;
    }`;

  it('does not end the agent or block the module with any response', async () => {
    const file = join(folderOfTest(), 'module.mjs');
    writeFileSync(file, MODULE);
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.2',
      args: [`-event-handler=user,query,module=${file}`],
    });
    const count = (text: string): number => agent.logs().split(text).length - 1;
    for (const name of ['timer', 'promise', 'pending']) await agent.cli(['query', '-timeout=3s', name]);
    await agent.cli(['query', '-timeout=20s', 'twice']);
    await agent.cli(['query', '-timeout=50ms', 'late']);
    await expect.poll(() => count('past the deadline')).toBe(1);
    await agent.cli(['event', 'timer']);
    expect((await agent.cli(['query', '-timeout=20s', 'shorter'])).stdout).toContain("'one': short");
    await expect
      .poll(() => ['exceeds limit', 'already sent', 'past the deadline', 'is not a query'].map(count))
      .toEqual([3, 1, 1, 1]);
    const { stdout: runs } = await agent.cli(['handlers', 'log', 'script', '-limit=0']);
    expect(runs).toMatch(/query: late\n.*ok .*from a callback; response is past the deadline/);
    expect(runs).toMatch(/query: timer\n.*failed .*exceeds limit/);

    // A late response must not hide the failure of a later run.
    for (const name of ['hold', 'fail']) await agent.cli(['query', '-timeout=50ms', name]);
    await expect.poll(() => count('past the deadline')).toBe(2);
    expect((await agent.cli(['handlers', 'log', 'script', '-limit=1'])).stdout).toContain('a failed run');
  });
});

describe("a module's uncaught error", () => {
  const MODULES = {
    forgetful: `export async function handle({ name }) {
      if (name === 'forgetful') (async () => { await new Promise((go) => setTimeout(go, 50)); throw new Error('SECRET'); })();
    }`,
    waiting:
      'export const handle = () => new Promise(() => setTimeout(() => { throw Object.create(null); }));',
    ticking: "setInterval(() => { throw 'tick'; }, 5); export function handle() {}",
    serving: `import { connect, createServer } from 'node:net';
      createServer((socket) => socket.on('data', () => socket.missing())).listen(9000, '127.28.6.4');
      export function handle() { setTimeout(() => connect(9000, '127.28.6.4').end('x'), 50); }`,
    microtask: 'export function handle() { setTimeout(() => queueMicrotask(() => missing()), 50); }',
    reset: `import { connect, createServer } from 'node:net';
      createServer((socket) => socket.write('x')).listen(9001, '127.28.6.4');
      export function handle() { const one = connect(9001, '127.28.6.4').on('data', () => setTimeout(() => one.resetAndDestroy(), 50)); }`,
  };

  it('fails an active run, and otherwise causes one record and a warning until the restart', async () => {
    const folder = folderOfTest();
    const args = Object.entries(MODULES).map(([name, code]) => {
      writeFileSync(join(folder, `${name}.mjs`), code);
      return `-event-handler=user:${name},user:fine,module=${folder}/${name}.mjs`;
    });
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.4',
      args: [...args, `-state-dir=${folder}/state`],
    });
    const health = async () => (await agent.cli(['health'])).stdout;
    expect((await agent.cli(['event', '-wait', '-timeout=60s', 'waiting'])).code).toBe(1);
    for (const name of ['ticking', 'serving', 'reset', 'microtask', 'forgetful'])
      await agent.cli(['event', '-wait', name]);
    for (const text of [
      /forgetful.mjs had an uncaught .*\(line 2\)/,
      /ticking.mjs had/,
      /reset.mjs had/,
      /microtask.mjs had/,
      /serving.mjs had .*\(line 2\)/,
    ])
      await expect.poll(health).toMatch(text);
    await agent.cli(['event', '-wait', 'fine']);
    expect(await health()).toMatch(/forgetful.mjs had an uncaught .*\n.*'reeve restart'/);
    expect(await health()).not.toMatch(/SECRET|waiting.mjs had/);
    expect((await agent.cli(['handlers', 'log', 'script'])).stdout).toMatch(
      /uncaught error\n.*SECRET \(line 2\)/,
    );
    const { stdout: ticks } = await agent.cli(['handlers', 'log', 'script (3)']);
    expect(ticks.match(/uncaught error/g)).toHaveLength(1);

    expect((await agent.cli(['restart'])).code).toBe(0);
    expect(await health()).not.toMatch(/uncaught|forgetful|serving/);
  });

  it('outside its scope is blamed on the only module, and only logged once there are two', async () => {
    const file = join(folderOfTest(), 'lookup.mjs');
    writeFileSync(
      file,
      `import { Resolver } from 'node:dns';
      export function handle() {
        const resolver = new Resolver({ timeout: 200, tries: 1 });
        resolver.setServers(['127.28.6.11:5399']);
        resolver.resolve4('db.example.net', (error) => { throw error; });
      }`,
    );
    const other = join(folderOfTest(), 'other.mjs');
    writeFileSync(other, 'export function handle() {}');
    const args = [`-event-handler=user:go,module=${file}`, `-event-handler=user:other,module=${other}`];
    const agent = await startReeve({ name: 'one', ip: '127.28.6.11', args });
    await agent.cli(['event', '-wait', 'go']);
    await expect.poll(async () => (await agent.cli(['health'])).stdout).toMatch(/lookup.mjs had an uncaught/);
    await agent.cli(['event', '-wait', 'other']);
    await agent.cli(['event', '-wait', 'go']);
    await expect.poll(agent.logs).toMatch(/Uncaught error of an unknown module: queryA/);
    expect((await agent.cli(['health'])).stdout).not.toMatch(/other.mjs/);
  });

  it('sets reeve_last_run_ok to 0 until the restart', async () => {
    const folder = folderOfTest();
    writeFileSync(join(folder, 'late.mjs'), MODULES.forgetful);
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.10',
      args: [
        `-event-handler=user,module=${folder}/late.mjs`,
        `-state-dir=${folder}/state`,
        '-http-addr=127.28.6.10:7380',
      ],
    });
    const metric = async () =>
      /^reeve_last_run_ok.* (\d)$/m.exec(await (await fetch('http://127.28.6.10:7380/metrics')).text())?.[1];
    await agent.cli(['event', '-wait', 'forgetful']);
    await expect.poll(metric).toBe('0');
    await agent.cli(['restart']);
    await expect.poll(metric).toBe('1');
  });

  it('in work that the import has started fails the current run, and aborts its signal', async () => {
    const file = join(folderOfTest(), 'queue.mjs');
    writeFileSync(
      file,
      `const queue = [];
      setInterval(() => queue.shift()?.(), 10);
      export const handle = (_event, { json, signal, log }) => new Promise((done) => {
        signal.onabort = () => log('aborted ' + json.payload);
        queue.push(() => done(JSON.parse(json.payload)));
      });`,
    );
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.9',
      args: [`-event-handler=user,module=${file}`],
    });
    const codes = [];
    for (const payload of ['1', 'bad', '2'])
      codes.push((await agent.cli(['event', '-wait', '-timeout=20s', 'go', payload])).code);
    expect(codes).toEqual([0, 1, 0]);
    expect(agent.logs().match(/aborted \w+/g)).toEqual(['aborted bad']);
  });

  it("is left to the module's own listener", async () => {
    const file = join(folderOfTest(), 'listening.mjs');
    writeFileSync(
      file,
      `export const handle = () => new Promise((resolve) => {
        process.on('uncaughtException', () => setTimeout(resolve, 50));
        setTimeout(() => missing());
      });`,
    );
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.6',
      args: [`-event-handler=user,module=${file}`],
    });
    expect((await agent.cli(['event', '-wait', '-timeout=60s', 'go'])).code).toBe(0);
  });

  it('does not keep an error outside the modules from ending the agent', async () => {
    const folder = folderOfTest();
    writeFileSync(
      join(folder, 'tick.mjs'),
      'export function handle() { process.nextTick(() => missing()); }',
    );
    writeFileSync(
      join(folder, 'bug.cjs'),
      "require('net').createServer((one) => one.on('data', () => ownBug())).listen(9000, '127.28.6.5').unref();",
    );
    const agent = await startReeve({
      name: 'one',
      ip: '127.28.6.5',
      args: [`-event-handler=user,module=${folder}/tick.mjs`],
      env: { NODE_OPTIONS: `--require=${folder}/bug.cjs` },
    });
    await agent.cli(['event', 'go']);
    await expect.poll(agent.logs).toContain('missing is not defined');
    connect(9000, '127.28.6.5')
      .on('error', () => {})
      .end('x');
    expect(await agent.gone).toBe(1);
    expect(agent.logs()).toContain('ownBug is not defined');
  });
});
