import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { Counters } from '../../../../../src/base/counters.ts';
import { DnsListener, MAX_TCP_CONNECTIONS } from '../../../../../src/features/dns/server/listener.ts';
import { MAX_IDLE_MS } from '../../../../../src/features/dns/server/tcp-connection.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { dnsQuery, framed, largeView, parseResponse, responderOf, summary } from '../../../../support/dns.ts';
import { holdTimers } from '../../../../support/held-timers.ts';
import { loopback } from '../../../../support/machine.ts';
import { until } from '../../../../support/until.ts';

const IP = loopback('127.87.53.1');
const PORT = 18_653;
const NODE = 'n1.node.reeve';

function listenerAt(ip: string, instances = 2) {
  const counters = new Counters();
  const responder = responderOf(largeView(instances), {}, counters);
  const listener = new DnsListener({
    address: { ip, port: PORT },
    ownIp: IP,
    counters,
    socketCounters: new Counters(),
    clock: SYSTEM_CLOCK,
    respond: (now, query, transport) => responder.respond(now, query, transport),
  });
  onTestFinished(() => listener.close());
  return { listener, counters };
}

async function tcpClient() {
  const socket = connect({ host: IP, port: PORT, noDelay: true });
  onTestFinished(() => void socket.destroy());
  const responses: Buffer[] = [];
  let input = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    input = Buffer.concat([input, chunk]);
    while (input.length >= 2 && input.length >= 2 + input.readUInt16BE(0)) {
      responses.push(input.subarray(2, 2 + input.readUInt16BE(0)));
      input = input.subarray(2 + input.readUInt16BE(0));
    }
  });
  await once(socket, 'connect');
  return { socket, responses };
}

/** Uses a connected socket, which accepts a response only from the address that it queried. */
async function askByUdp(ip: string, query: Uint8Array): Promise<Buffer> {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  socket.connect(PORT, ip, () => socket.send(query));
  return (await once(socket, 'message'))[0];
}

it('answers from the queried address when bound to a wildcard, and does not limit loopback clients', async () => {
  const { listener } = listenerAt('0.0.0.0');
  listener.setRateLimit(1);
  await listener.bind();
  for (const ip of [IP, IP, '127.0.0.1'])
    expect(summary(await askByUdp(ip, dnsQuery(NODE)))).toBe('10.0.0.1');
});

it('binds the missing socket once its port is free', async () => {
  const other = createSocket('udp4');
  await once(other.bind(PORT, IP), 'listening');
  const { listener } = listenerAt(IP);
  await expect(listener.bind()).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await once(other.close(), 'close');
  await listener.bind();
  expect(summary(await askByUdp(IP, dnsQuery(NODE)))).toBe('10.0.0.1');
});

it('answers pipelined and fragmented TCP queries in order, also after the client has half-closed', async () => {
  await listenerAt(IP, 500).listener.bind();
  const { socket, responses } = await tcpClient();
  const ids = Array.from({ length: 50 }, (_, id) => id);
  const stream = Buffer.concat(ids.map((id) => framed(dnsQuery('web.service.reeve', 'srv', { id }))));
  socket.write(stream.subarray(0, stream.length / ids.length + 1));
  await until(() => responses.length === 1);
  socket.end(stream.subarray(stream.length / ids.length + 1));
  await once(socket, 'close');
  expect(responses.map((response) => response.readUInt16BE(0))).toEqual(ids);
  expect(parseResponse(responses.at(-1)).answers).toHaveLength(500);
});

it('closes a TCP connection after a malformed message, and counts the message', async () => {
  const { listener, counters } = listenerAt(IP);
  await listener.bind();
  const { socket, responses } = await tcpClient();
  socket.write(Buffer.concat([dnsQuery(NODE), Buffer.alloc(0), dnsQuery(NODE)].map(framed)));
  await once(socket, 'close');
  expect([responses.length, counters.get('drop:dns-malformed')]).toEqual([1, 1]);
});

it('closes a TCP connection that does not complete a query in time', async () => {
  const timers = holdTimers(MAX_IDLE_MS);
  await listenerAt(IP).listener.bind();
  const { socket, responses } = await tcpClient();
  socket.write(Buffer.concat([framed(dnsQuery(NODE)), Uint8Array.of(0)]));
  await until(() => responses.length === 1);
  await timers.expire();
  await until(() => socket.closed);
  expect(responses).toHaveLength(1);
});

it('evicts the longest idle connection to serve a new client', async () => {
  const { listener, counters } = listenerAt(IP);
  await listener.bind();
  const oldest = await tcpClient();
  await Promise.all(Array.from({ length: MAX_TCP_CONNECTIONS - 1 }, tcpClient));
  const newest = await tcpClient();
  newest.socket.write(framed(dnsQuery(NODE)));
  await until(() => newest.responses.length === 1 && oldest.socket.closed);
  expect(counters.get('drop:dns-connection-limit')).toBe(1);
});
