import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { NO_BYTES } from '../../../../src/base/bytes.ts';
import type { Address } from '../../../../src/base/machine.ts';
import { systemRandom } from '../../../../src/runtime/system.ts';
import { missMessages } from '../../../../src/setup/join/miss-messages.ts';
import { type Answer, type Miss, probe } from '../../../../src/setup/join/probe.ts';
import { DETACHED_ERROR, STATE_NUMBERS } from '../../../../src/swim/exchange/state-codec.ts';
import { encodeErrorReply, encodePushPull } from '../../../../src/swim/messages/messages.ts';
import { type EnvelopeConfig, sealStream } from '../../../../src/wire/envelope.ts';
import { Keyring } from '../../../../src/wire/keyring.ts';
import { holdTimers } from '../../../support/held-timers.ts';

const KEY = new Uint8Array(32).fill(1);
const TIMEOUT_MS = 2_500;
/** A member list with one member in each state. Each member is named after its state. */
const STATE = encodePushPull({
  join: false,
  userState: NO_BYTES,
  nodes: Object.entries(STATE_NUMBERS).map(([name, state]) => ({
    name,
    state,
    addr: Uint8Array.of(10, 0, 0, state),
    port: 7946,
    meta: NO_BYTES,
    incarnation: 1,
    vsn: Uint8Array.of(1, 5, 2, 2, 5, 4),
  })),
});

let timeout: ReturnType<typeof holdTimers>;
beforeEach(() => {
  timeout = holdTimers(TIMEOUT_MS);
});

function sealed(message: Uint8Array, key = KEY): Uint8Array {
  const envelope: EnvelopeConfig = {
    label: NO_BYTES,
    keyring: new Keyring([], key),
    skipInboundLabelCheck: false,
    verifyIncoming: true,
    verifyOutgoing: true,
    compression: false,
    protocolVersion: 2,
  };
  return sealStream(message, envelope, systemRandom());
}

async function listen(onRequest: (socket: Socket, request: Buffer) => void): Promise<Address> {
  const server = createServer((socket) =>
    socket.on('error', () => undefined).once('data', (request) => onRequest(socket, request)),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { ip: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

const missTexts = (...args) => missMessages(...args).map((parts) => parts.join(' '));

async function errorsFor(address: Address): Promise<string[]> {
  return missTexts((await probe({ key: KEY, label: '', addresses: [address] })) as Miss[]);
}

it('returns the first member list without waiting for a member that hangs', async () => {
  const addresses = [await listen(() => undefined), await listen((socket) => socket.end(sealed(STATE)))];
  const answer = (await probe({ key: KEY, label: '', addresses })) as Answer;
  expect(answer).toMatchObject({ address: addresses[1], localIp: '127.0.0.1' });
  expect([...answer.members].map(([name, { state }]) => `${name}: ${state}`)).toEqual([
    'alive: alive',
    'suspect: suspect',
    'dead: failed',
  ]);
  expect(answer.addresses.get('left')).toEqual({ ip: '10.0.0.3', port: 7946 });
});

it.each([
  ['has another key', sealed(STATE, new Uint8Array(32)), "rejected the token's key"],
  ['has no key', STATE, 'does not encrypt its gossip'],
  ['closes the connection', NO_BYTES, 'its cluster label differs'],
  ['has left', sealed(encodeErrorReply({ error: DETACHED_ERROR })), 'has left its cluster'],
  [
    'is a web server',
    Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'),
    'is not a gossip agent.* use the gossip port',
  ],
])('names the address and the cause if the peer %s', async (_, reply, cause) => {
  const address = await listen((socket) => socket.end(reply));
  expect(await errorsFor(address)).toEqual([expect.stringMatching(`127.0.0.1:${address.port}.* ${cause}`)]);
});

it('suggests a lower MTU if the peer accepts the connection but does not answer in time', async () => {
  const address = await listen(() => void timeout.expire());
  expect(await errorsFor(address)).toEqual([expect.stringContaining('lower the MTU')]);
});

it.each([
  ['no key', [], true, STATE, true],
  ['no key', [], true, sealed(STATE), false],
  ['a second key', [new Uint8Array(32), KEY], true, sealed(STATE), true],
  ['a key', [KEY], true, STATE, false],
  ['a key that it does not enforce yet', [KEY], false, STATE, true],
])(
  "accepts what this host's agent would accept with %s (%#)",
  async (_, keys, verifies, reply, isAccepted) => {
    const addresses = [await listen((socket) => socket.end(reply))];
    const result = await probe({
      keys,
      label: '',
      verifyIncoming: verifies,
      verifyOutgoing: verifies,
      addresses,
    });
    if (isAccepted) expect(result).toMatchObject({ address: addresses[0] });
    else expect(missTexts(result as Miss[], false)).toEqual([expect.stringMatching(/encrypts? its gossip/)]);
  },
);

it.each([true, false])(
  'encrypts its request only if gossip_verify_outgoing is set (%s)',
  async (verifyOutgoing) => {
    let type: number | undefined;
    const address = await listen((socket, request) => {
      type = request[0];
      socket.end(STATE);
    });
    await probe({ keys: [KEY], label: '', verifyIncoming: false, verifyOutgoing, addresses: [address] });
    expect(type).toBe((verifyOutgoing ? sealed(STATE) : STATE)[0]);
  },
);
