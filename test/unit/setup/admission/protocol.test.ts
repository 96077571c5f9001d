import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import { admit } from '../../../../src/setup/admission/admit.ts';
import {
  APPLICANT,
  bindingOf,
  PSK_IDENTITY,
  receive,
  send,
  TLS_OPTIONS,
} from '../../../../src/setup/admission/channel.ts';
import { sharedKeyOf, shownCode } from '../../../../src/setup/admission/code.ts';
import { awaitGrant } from '../../../../src/setup/admission/listener.ts';

const HOST = '127.0.0.1';
const KEY = Buffer.alloc(32, 'gossip key ');
const FOREIGN_KEY = Buffer.alloc(32, 'other key ');
const OTHER_CODE = '0'.repeat(20);

/** A waiting `join`. The address on its command line answers to `answersTo`. */
async function waitingHost(answersTo = KEY) {
  const cancel = new AbortController();
  onTestFinished(() => cancel.abort());
  const seen = { code: '', port: 0, offers: 0 };
  const granted = awaitGrant({
    bind: { ip: HOST, port: 0 },
    name: 'web1',
    signal: cancel.signal,
    listening: (code, port) => void Object.assign(seen, { code, port }),
    objection: async ({ key }) => {
      seen.offers += 1;
      return answersTo.equals(key) ? undefined : 'It is still waiting.';
    },
  });
  await vi.waitUntil(() => seen.port > 0, { interval: 1, timeout: 15_000 });
  /** The key with which the host has joined. */
  const joined = granted.then((grant) => {
    grant?.report();
    return grant && Buffer.from(grant.key);
  });
  return { seen, joined, cancel };
}

function admitAt(port: number, code: string, key = KEY) {
  const readKey = vi.fn(async () => ({ key, label: 'shop' }));
  return { readKey, result: admit({ address: `${HOST}:${port}`, code }, readKey) };
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, HOST), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** An attacker's server that knows, or guesses, the code. */
function impostor(code: string, serve: (socket: TLSSocket) => unknown, options = {}): Promise<number> {
  const settings = { ...TLS_OPTIONS, pskCallback: () => sharedKeyOf(code), ...options };
  return listen(createTlsServer(settings, (socket) => serve(socket.on('error', () => {}))));
}

async function dialWith(port: number, code: string, options = {}): Promise<TLSSocket> {
  const socket = connectTls({
    host: HOST,
    port,
    ...TLS_OPTIONS,
    pskCallback: () => ({ identity: PSK_IDENTITY, psk: sharedKeyOf(code) }),
    checkServerIdentity: () => undefined,
    ...options,
  }).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  await once(socket, 'secureConnect');
  return socket;
}

async function expectStillAdmissible({ seen, joined }: Awaited<ReturnType<typeof waitingHost>>) {
  expect(await admitAt(seen.port, seen.code).result).toBe('web1');
  expect(await joined).toEqual(KEY);
}

describe('an admission', () => {
  it('accepts the code as a person types it, and only once', async () => {
    const { seen, joined } = await waitingHost();
    const typed = shownCode(seen.code).toUpperCase().replaceAll('-', ' ').replaceAll('0', 'O');
    expect(await admitAt(seen.port, typed).result).toBe('web1');
    expect(await joined).toEqual(KEY);
    await expect(admitAt(seen.port, seen.code).result).rejects.toThrow('No host waits');
  });

  it.each([
    ['another code', OTHER_CODE, 'waits with another code'],
    ['a short code', '00000-00000', 'four groups'],
  ])('sends no key for %s, and the wait continues', async (_what, code, error) => {
    const host = await waitingHost();
    const { readKey, result } = admitAt(host.seen.port, code);
    await expect(result).rejects.toThrow(error);
    expect(readKey).not.toHaveBeenCalled();
    await expectStillAdmissible(host);
  });

  it('frees the port if the wait is cancelled', async () => {
    const { seen, joined, cancel } = await waitingHost();
    const open = await dialWith(seen.port, seen.code);
    cancel.abort();
    expect(await joined).toBeUndefined();
    await once(open.resume(), 'close').catch(() => undefined);
    await expect(admitAt(seen.port, seen.code).result).rejects.toThrow('No host waits');
  });

  it('fails if the host got the key, but could not join', async () => {
    const { promise, resolve } = deferred();
    const listening = (code: string, port: number) => resolve(admitAt(port, code).result.catch(String));
    const signal = new AbortController().signal;
    const wait = {
      bind: { ip: HOST, port: 0 },
      name: 'web1',
      signal,
      listening,
      objection: async () => undefined,
    };
    (await awaitGrant(wait))?.report(`The name is taken. ${'x'.repeat(10_000)}`);
    expect(await promise).toContain('has not joined. The name is taken.');
  });
});

function deferred() {
  let resolve: (value: unknown) => void = () => {};
  const promise = new Promise((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}

describe('an attacker on the network path', () => {
  it('reads neither the key nor the name in a relayed admission', async () => {
    const { seen, joined } = await waitingHost();
    const traffic: Buffer[] = [];
    const relay = createServer((member) => {
      const host = connect(seen.port, HOST);
      for (const socket of [member, host])
        socket.on('data', (bytes) => traffic.push(bytes)).on('error', () => {});
      member.pipe(host).pipe(member);
    });
    expect(await admitAt(await listen(relay), seen.code).result).toBe('web1');
    expect(await joined).toEqual(KEY);
    for (const secret of [KEY, KEY.toString('base64'), seen.code, 'publicKey', 'web1'])
      expect(Buffer.concat(traffic).includes(secret)).toBe(false);
  });

  it('gets no key by posing as the new host', async () => {
    const { seen } = await waitingHost();
    const { readKey, result } = admitAt(await impostor(OTHER_CODE, () => {}), seen.code);
    await expect(result).rejects.toThrow('The key was not sent');
    expect(readKey).not.toHaveBeenCalled();
  });

  it('cannot offer a key, even if the given address answers to it', async () => {
    const { seen } = await waitingHost(FOREIGN_KEY);
    await expect(admitAt(seen.port, OTHER_CODE, FOREIGN_KEY).result).rejects.toThrow('another code');
    await expect(
      dialWith(seen.port, '', { pskCallback: undefined, rejectUnauthorized: false }),
    ).rejects.toThrow();
    expect(seen.offers).toBe(0);
  });
});

describe('an attacker who has read the code', () => {
  it("gets only the host's public key, and cannot make it join another cluster", async () => {
    const host = await waitingHost();
    const { port, code } = host.seen;
    const introduction = await receive(await dialWith(port, code), APPLICANT);
    expect(Object.keys(introduction ?? {})).toEqual(['name', 'publicKey', 'signature']);
    await expect(admitAt(port, code, FOREIGN_KEY).result).rejects.toThrow('still waiting');
    await expectStillAdmissible(host);
  });

  it('cannot block the admission with idle connections, invalid lines or invalid keys', async () => {
    const host = await waitingHost();
    const { port, code } = host.seen;
    const lines = ['x'.repeat(5_000), 'null\n', '{"key":"!","label":""}\n', '{"key":"","label":""}\n'];
    for (const line of lines) {
      const socket = await dialWith(port, code);
      socket.write(line);
      await once(socket.resume(), 'close').catch(() => undefined);
    }
    for (let count = 0; count < 70; count += 1) await dialWith(port, code);
    expect(host.seen.offers).toBe(0);
    await expectStillAdmissible(host);
  });
});

describe('an attacker with the path and the code', () => {
  it.each(["the host's signature", 'a key of its own'])('gets no key with %s', async (method) => {
    const { seen } = await waitingHost();
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    const port = await impostor(seen.code, async (member) => {
      const relayed = await receive(await dialWith(seen.port, seen.code), APPLICANT);
      const own = {
        name: 'web1',
        publicKey: publicKey.export({ type: 'spki', format: 'der' }).toString('base64'),
        signature: sign(null, bindingOf(member), privateKey).toString('base64'),
      };
      send(member, method === 'a key of its own' ? own : relayed!);
    });
    const { readKey, result } = admitAt(port, seen.code);
    await expect(result).rejects.toThrow('intercepting');
    expect(readKey).not.toHaveBeenCalled();
  });

  it('cannot downgrade either side to TLS 1.2', async () => {
    const { seen } = await waitingHost();
    const old = { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2', ciphers: 'PSK' };
    await expect(dialWith(seen.port, seen.code, old)).rejects.toThrow();
    const { result } = admitAt(await impostor(seen.code, () => {}, old), seen.code);
    await expect(result).rejects.toThrow("is not a waiting 'join'");
  });

  it('makes the new host join another cluster, which is the limit that the manual states', async () => {
    const { seen, joined } = await waitingHost(FOREIGN_KEY);
    await admitAt(seen.port, seen.code, FOREIGN_KEY).result;
    expect(await joined).toEqual(FOREIGN_KEY);
  });
});

it('keeps waiting through seeded garbage, and through more idle connections than its limit', async () => {
  const host = await waitingHost();
  const random = seededRandom(184);
  const TLS_RECORD = [0x16, 3, 1];
  for (let count = 0; count < 400; count += 1) {
    const socket = connect(host.seen.port, HOST).on('error', () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket.resume(), 'connect');
    if (count >= 120) continue;
    const garbage = Array.from({ length: random.below(2_000) }, () => random.below(256));
    socket.write(
      Buffer.from(count % 2 === 0 ? garbage : [...TLS_RECORD, 0, random.below(256), 1, ...garbage]),
    );
    if (count % 3 === 0) socket.resetAndDestroy();
  }
  expect(host.seen.offers).toBe(0);
  await expectStillAdmissible(host);
});
