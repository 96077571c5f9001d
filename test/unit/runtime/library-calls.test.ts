import { expect, it, onTestFinished, vi } from 'vitest';
import { Cluster } from '../../../src/runtime/cluster.ts';
import { encodeToken } from '../../../src/setup/join/token.ts';

const KEY = Buffer.from('0123456789abcdefghijklmnopqrstuv');
const TOKEN = encodeToken({ key: KEY, label: '', addresses: [{ ip: '127.0.0.1', port: 1 }] });

async function start(options = {}) {
  const cluster = await Cluster.start({ nodeName: 'app', bind: { ip: '127.0.0.1', port: 0 }, ...options });
  onTestFinished(() => cluster.shutdown());
  return cluster;
}

it.each([
  ['subscribe', (cluster) => cluster.subscribe({ filter: 'user' })],
  ['subscribe', (cluster) => cluster.subscribe({ filter: ['user'] })],
  ['subscribe', (cluster) => cluster.subscribe({ capacity: 'many' })],
  ['subscribe', (cluster) => cluster.subscribe({ onDrop: 'log' })],
  ['events', (cluster) => cluster.events({ signal: new AbortController() })],
  ['subscribe', (cluster) => cluster.subscribe({ onDropped() {} })],
  ['subscribe', (cluster) => cluster.subscribe({ overflow: 'drop-latest' })],
  ['subscribe', (cluster) => cluster.subscribe({ filter: [{ type: 'user', nmae: 'x' }] })],
  ['events', (cluster) => cluster.events('user:x')],
  ['events', (cluster) => cluster.events(['user:x'])],
  ['events', (cluster) => cluster.events({ filters: 'user:x' })],
  ['query', (cluster) => cluster.query({ name: 'restart', nodes: ['web1'] })],
  ['userEvent', (cluster) => cluster.userEvent('e', null, { coalese: true })],
  ['pacedUserEvent', (cluster) => cluster.pacedUserEvent('e', null, true)],
  ['forceLeave', (cluster) => cluster.forceLeave('x', { purge: true })],
  ['keys', (cluster) => cluster.keys({ action: 'list', forced: true })],
  ['join', (cluster) => cluster.join([], { replays: true })],
  ['start', () => start({ key: KEY })],
  ['start', () => start({ encryptKey: KEY })],
  ['start', () => start({ lable: 'prod' })],
  ['start', () => start({ bind: { ip: '127.0.0.1', prot: 0 } })],
  ['start', () => start({ snapshot: { path: '/nonexistent/snapshot', rejoin: true } })],
  ['ping', (cluster) => cluster.ping('app', 'done')],
  ['join', (cluster) => cluster.join([], { onWarning: true })],
  ['instances', (cluster) => cluster.services.instances(5)],
  ['onChange', (cluster) => cluster.services.onChange()],
  ['start', () => Cluster.start(null)],
  ['start', () => start({ onEvict: true })],
  ['start', () => start({ saveKeyring: '/etc/keys' })],
  ['start', () => start({ signal: new AbortController() })],
  ['start', () => start({ swim: { cidrsAllowed: ['10.0.0.0/8'] } })],
])('refuses a wrong argument of %s at the call (%#)', async (_, call) => {
  const cluster = await start();
  await expect((async () => call(cluster))()).rejects.toMatchObject({ code: 'ERR_ARGUMENT' });
  expect(cluster.state).toBe('alive');
});

it('gives omitted options their defaults', async () => {
  const cluster = await start({
    serf: { eventBuffer: undefined },
    swim: { probeIntervalMs: undefined },
    onEvict: null,
  });
  const events = cluster.subscribe({ filter: [{ type: 'user', name: '' }] });
  for (const name of ['a', 'b']) cluster.userEvent(name, null, null);
  expect([(await events.next()).value.name, (await events.next()).value.name]).toEqual(['a', 'b']);
});

it.each([
  ['user', (cluster, payload) => cluster.userEvent('e', payload)],
  ['user', (cluster, payload) => void cluster.pacedUserEvent('e', payload)],
  ['query', (cluster, payload) => cluster.query({ name: 'e', payload })],
])('copies the payload of a %s event (%#)', async (filter, send) => {
  const cluster = await start();
  const events = cluster.events({ filter });
  const payload = Buffer.from('first');
  send(cluster, payload);
  payload.fill(0);
  expect((await events.next()).value.payload.toString()).toBe('first');
});

it('takes copies of its keys', async () => {
  const key = Buffer.from(KEY);
  const starting = start({ keys: [key] });
  key.fill(0);
  const cluster = await starting;
  expect([...(await cluster.keys({ action: 'list' })).keys.keys()]).toEqual([KEY.toString('base64')]);
});

it.each([
  [[TOKEN], 0],
  [[TOKEN.slice(3), 'seed.example'], 2],
  [[`reeve1-${'a'.repeat(40)}`], 1],
])('keeps a token out of the error of a join (%#)', async (addresses, lookups) => {
  const lookup = vi.fn(() => Promise.reject(new Error('no such host')));
  const error = await (await start({ lookup })).join(addresses).catch((thrown) => thrown);
  expect([error.name, lookup.mock.calls.length]).toEqual(['CodedError', lookups]);
  expect(`${error.stack} ${error.cause}`).not.toContain(TOKEN.slice(10, 30));
});

it('still resolves a join without addresses', async () => {
  expect(await (await start()).join([])).toBe(0);
});

it("only warns of an application's own field among the options", async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await start({ database: 'orders', keys: [KEY], apiKey: 'secret' });
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("'database'")],
    [expect.stringContaining("'apiKey'")],
  ]);
});

it("accepts an application's field that resembles only an option of the agent", async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await start({ routes: ['/orders'] });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("'routes'")]]);
});

it('takes every name if a filter entry has none', async () => {
  const cluster = await start();
  const events = cluster.subscribe({ filter: [{ type: 'user' }] });
  cluster.userEvent('deploy');
  expect((await events.next()).value.name).toBe('deploy');
});
