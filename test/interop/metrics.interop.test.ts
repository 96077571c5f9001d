import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type Daemon, startReeve, startSerf, stopAll } from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';

/** Metrics of a real agent and of ours in one cluster: the same keys and kinds for the same happenings. */

const folder = mkdtempSync(join(tmpdir(), 'metrics-'));
afterAll(async () => {
  await stopAll();
  removeFolder(folder);
});

/** Keys with their kinds, as `KEY|KIND`, that came over UDP and over TCP. */
async function listener(ip: string) {
  const udp = new Set<string>();
  const tcp = new Set<string>();
  const take = (text: string, into: Set<string>): void => {
    for (const line of text.split('\n').filter((one) => one !== '')) {
      expect(line).toMatch(/^[^\s:|]+:-?\d+\.\d{6}\|(c|g|ms)$/);
      into.add(line.replace(/:[^|]*\|/, '|'));
    }
  };
  const socket = createSocket('udp4');
  socket.on('message', (bytes) => take(bytes.toString(), udp));
  socket.bind(0, ip);
  await once(socket, 'listening');
  const server = createServer((stream) => {
    let rest = '';
    stream.setEncoding('utf8').on('data', (text: string) => {
      const whole = rest + text;
      const end = whole.lastIndexOf('\n') + 1;
      rest = whole.slice(end);
      take(whole.slice(0, end), tcp);
    });
  });
  server.listen(0, ip);
  await once(server, 'listening');
  const config = join(folder, `${ip}.json`);
  const ports = { statsd: socket.address().port, statsite: (server.address() as AddressInfo).port };
  const addresses = { statsd_addr: `${ip}:${ports.statsd}`, statsite_addr: `${ip}:${ports.statsite}` };
  writeFileSync(config, JSON.stringify({ ...addresses, snapshot_path: join(folder, `${ip}.snapshot`) }));
  const close = (): void => {
    socket.close();
    server.close();
  };
  return { udp, tcp, close, args: ['-config-file', config, '-event-handler=user:deploy=true'] };
}

/** Figures of Go's memory that Node.js has not. */
const OF_GO = ['runtime.malloc_count', 'runtime.free_count', 'runtime.heap_objects'];

/** What happens to both only sometimes, within the seconds this test takes. */
const SOMETIMES = [
  'queue',
  'gc_pause_ns',
  'degraded',
  'health.score',
  'node.instances',
  'size.',
  'tcp.',
  'zero-rtt',
  'compact',
  'refute',
];

const MAX_LEAVES = 4;

const isCertain = (key: string): boolean => ![...OF_GO, ...SOMETIMES].some((part) => key.includes(part));

describeWithSerf('metrics, a real agent and ours', () => {
  it('have the same keys and types for the same events, over UDP and TCP', async () => {
    const real = await listener('127.118.0.8');
    const ours = await listener('127.118.0.9');
    // The lan profile sends each broadcast four times instead of twice, so that it reaches both agents.
    const peer = await startSerf({ name: 'peer', ip: '127.118.0.1', args: ['-profile=lan'] });
    const joining = ['-profile=lan', `-join=${peer.ip}`];
    const [a, b] = await Promise.all([
      startSerf({ name: 'real', ip: '127.118.0.2', args: [...real.args, ...joining] }),
      startReeve({ name: 'ours', ip: '127.118.0.3', args: [...ours.args, ...joining] }),
    ]);
    const third = await startSerf({ name: 'third', ip: '127.118.0.4', args: joining });
    const sees = async (daemon: Daemon, name: string): Promise<string | undefined> =>
      (await daemon.members()).get(name)?.status;
    for (const daemon of [a, b])
      await until('third to be seen', async () => (await sees(daemon, 'third')) === 'alive');
    for (const daemon of [a, b]) {
      await daemon.cli(['event', '-coalesce=false', 'deploy', 'x']);
      // An ack that arrives after the timeout is not counted.
      await until('an ack', async () =>
        (await daemon.cli(['query', '-timeout=1s', 'uptime'])).stdout.includes('Ack from'),
      );
      await daemon.cli(['tags', '-set', 'x=y']);
    }
    third.kill('SIGKILL');
    for (const daemon of [a, b]) {
      await until('third to have failed', async () => (await sees(daemon, 'third')) === 'failed', 30_000);
    }
    // An agent counts a leave as a failure if the dead message overtakes the leave intent, so one leave may not be enough.
    const wanted = 'serf-agent.serf.member.left|c';
    const uncounted = (): string[] =>
      Object.entries({ real, ours }).flatMap(([name, { udp, tcp }]) =>
        udp.has(wanted) && tcp.has(wanted) ? [] : [name],
      );
    for (let n = 1; n <= MAX_LEAVES && uncounted().length > 0; n += 1) {
      const name = `leaver${n}`;
      const args = [...joining, `-join=${a.ip}`, `-join=${b.ip}`];
      const leaver = await startSerf({ name, ip: `127.118.0.${10 + n}`, args });
      for (const daemon of [a, b])
        await until(`${name} to be seen`, async () => (await sees(daemon, name)) === 'alive');
      await leaver.cli(['leave']);
    }
    await expect.poll(uncounted).toEqual([]);
    const certain = (keys: ReadonlySet<string>): string[] => [...keys].filter(isCertain).sort();
    for (const over of ['udp', 'tcp'] as const) {
      // Each agent sends some keys only periodically.
      await until(`the same keys over ${over}`, () => {
        expect(certain(ours[over])).toEqual(certain(real[over]));
        return true;
      });
    }
    expect(certain(real.udp).length).toBeGreaterThan(20);
    expect([...ours.udp]).toContain('serf-agent.serf.coordinate.adjustment-ms|ms');
    real.close();
    ours.close();
  });
});
