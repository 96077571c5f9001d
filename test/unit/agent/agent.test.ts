import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startRpc } from '../../../src/agent/start/rpc-server.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { MAX_FLUSH_MS } from '../../../src/system/log/background-file.ts';
import { folderOfTest } from '../../support/folder.ts';
import { holdTimers } from '../../support/held-timers.ts';
import { needs, OWN_UID } from '../../support/machine.ts';
import { startAgent } from '../handlers/lone-agent.ts';
import { featuresOf, simulatedAgents } from './simulated.ts';

it('mentions the order of handlers at the start and in config check, but not in a reload', async () => {
  const { log, reeve, file } = await startAgent({ event_handlers: ['user:a=true', 'user:b=true'] });
  const outputs = [log(), await reeve(`config check ${file}`), await reeve('reload')];
  expect(outputs.map((one) => JSON.stringify(one).includes('serial_event_handlers'))).toEqual([
    true,
    true,
    false,
  ]);
});

it('reports a virtual IP on a missing interface in its health', needs('/proc'), async () => {
  const command = ['true', '127.0.0.100/32', 'missing0'];
  const { json } = await startAgent({ duties: { vip: { command, verify: command } } });
  expect((await json('health')).problems).toContainEqual(
    expect.objectContaining({ what: 'duty-interface', severity: 'warning' }),
  );
});

it('records the former key after a rotation', async () => {
  const [old, next] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
  const folder = folderOfTest();
  writeFileSync(join(folder, 'keyring'), JSON.stringify([old, next]), { mode: 0o600 });
  const { reeve, stop } = await startAgent({ state_dir: folder, keyring_file: join(folder, 'keyring') });
  await reeve(`keys -use=${next}`);
  await stop();
  expect(JSON.parse(readFileSync(join(folder, 'retired-keys.json'), 'utf8')).digests).toHaveLength(1);
});

it('needs a stop only while the reloaded configuration has another name', async () => {
  const { hosts, pass } = await simulatedAgents({});
  for (const name of ['shop', 'n1']) {
    hosts[0].config.node_name = name;
    hosts[0].reload();
    await pass(100);
    expect(featuresOf(hosts[0]).host.needsStop()).toBe(name === 'shop');
  }
});

it.each([
  ['a private', 0o700, true],
  ['a sticky', 0o1700, false],
])('puts its socket into %s state directory (mode %i): %s', async (_, mode, isInState) => {
  const [state, runtime] = [folderOfTest(), folderOfTest()];
  chmodSync(state, mode);
  const context = {
    processHost: { env: { RUNTIME_DIRECTORY: runtime }, uid: OWN_UID },
    config: () => ({ values: { rpc_addr: 'none', rpc_socket: '', state_dir: state } }),
    log: { note() {} },
  };
  const server = await startRpc(context as never, {} as never);
  onTestFinished(() => server.close());
  expect([state, runtime].map((one) => existsSync(join(one, 'rpc.sock')))).toEqual([isInState, !isInState]);
});

it('warns about a new name on disk, even after a failed reload', async () => {
  const { hosts, pass } = await simulatedAgents({ anchors: [] }, {});
  await pass(2_000);
  const { reloads, rename, host } = featuresOf(hosts[0]);
  const onDisk = { values: { ...host.config().values, node_name: 'shop' } };
  const drift = { refresh: async () => void Object.assign(drift, { onDisk }) };
  reloads.watch(drift as never);
  await reloads.serve(async () => new CodedError('ERR_RELOAD', 'invalid'));
  expect(rename.problems()).toEqual([]);
  await reloads.refreshProblems();
  expect(rename.problems()).toMatchObject([{ what: 'name', severity: 'warning' }]);
});

it("returns the features' notes from a reload", async () => {
  const { hosts, finish } = await simulatedAgents({});
  const { running, features } = hosts[0].agent!;
  features.handlers.reloadNotes = () => ['a note'];
  expect(await finish(running.apply(running.config, []))).toEqual(['a note']);
});

it('warns of plaintext until the migration to encryption is finished', async () => {
  const plain = { rpc_others: 'read', event_handlers: ['user:a=true'] };
  const encrypted = { ...plain, encrypt_key: Buffer.alloc(32).toString('base64') };
  const { reeve, configure } = await startAgent(plain);
  configure({ ...encrypted, gossip_verify_incoming: false });
  for (const _ of [1, 2])
    expect((await reeve('reload')).stderr).toMatch(/plaintext is still accepted.*handlers.*migration/);
  configure(encrypted);
  expect((await reeve('reload')).stderr).not.toContain('migration');
});

it('warns if the join at startup reaches only the agent itself', async () => {
  const first = await startAgent({ start_join: ['127.0.0.1'] });
  expect(first.log()).toContain('reached only itself');
  const [{ addr }] = (await first.json('members')).members;
  const second = await startAgent({ node_name: 'web2', start_join: [addr] });
  expect(second.log()).not.toContain('reached only itself');
});

it('stops although its log is not read', async () => {
  const { out, stop } = await startAgent({});
  const flushing = new Promise<ReturnType<typeof holdTimers>>((resolve) => {
    const never = () => new Promise<void>(() => undefined);
    out.flush = () => {
      out.flush = never;
      resolve(holdTimers(MAX_FLUSH_MS));
      return never();
    };
  });
  const stopped = stop();
  await (await flushing).expire();
  await expect(stopped).resolves.toBeUndefined();
});

it('repeats the warning about a missing key at a reload only if its text has changed', async () => {
  const base = { rpc_others: 'read', state_dir: folderOfTest() };
  const handler = { ...base, event_handlers: ['user:a=true'] };
  const { reeve, configure, file } = await startAgent(base);
  for (const config of [handler, { ...handler, jobs: { upgrade: { run: 'true', signers: 'none' } } }]) {
    configure(config);
    expect((await reeve('reload')).stderr).toContain('without a gossip key');
    expect((await reeve('reload')).stderr).not.toContain('gossip key');
    expect((await reeve(`config check ${file}`)).stderr).toContain('without a gossip key');
  }
});
