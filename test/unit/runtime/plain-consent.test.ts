import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Cluster } from '../../../src/runtime/cluster.ts';
import { requirePlainConsent } from '../../../src/runtime/plain-consent.ts';
import { hasPlainFile, isPlainFileHidden } from '../../../src/system/systemd/installed-unit.ts';

vi.mock('../../../src/system/systemd/installed-unit.ts');

beforeEach(() => void vi.mocked(hasPlainFile).mockReturnValue(false));

it.each([
  ['0.0.0.0', undefined],
  ['::', ''],
  ['10.0.0.1', '0'],
])('refuses %s with REEVE_PLAIN=%j, and names a key and the consent', (ip, value) => {
  expect(() => requirePlainConsent('agent', ip, { REEVE_PLAIN: value })).toThrow(
    /keygen.*plain.*REEVE_PLAIN=1/,
  );
});

it.each(['127.0.0.1', '127.8.0.2', '::1', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1'])('allows %s', (ip) => {
  expect(() => requirePlainConsent('agent', ip, {})).not.toThrow();
});

it('names a directory that hides the file from this user', () => {
  vi.mocked(isPlainFileHidden).mockReturnValueOnce(true);
  expect(() => requirePlainConsent('agent', '0.0.0.0', {})).toThrow('chmod go+x /etc/reeve');
});

it('allows any address with the variable or the file', () => {
  expect(() => requirePlainConsent('agent', '0.0.0.0', { REEVE_PLAIN: '1' })).not.toThrow();
  vi.mocked(hasPlainFile).mockReturnValue(true);
  expect(() => requirePlainConsent('agent', '0.0.0.0', {})).not.toThrow();
});

// No host has this address, so a node that passes the check fails to bind.
it.each([
  [{}, 'ERR_NO_GOSSIP_KEY'],
  [{ keys: [], plain: false }, 'ERR_NO_GOSSIP_KEY'],
  [{ plain: 'false' as never }, 'ERR_ARGUMENT'],
  [{ plain: true }, 'ERR_BIND'],
  [{ keys: [new Uint8Array(16)] }, 'ERR_BIND'],
])('rejects a library node with %j beyond loopback with %s', async (options, code) => {
  vi.stubEnv('REEVE_PLAIN', undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  const bind = { ip: '192.0.2.1', port: 0 };
  await expect(Cluster.start({ nodeName: 'a', bind, ...options })).rejects.toMatchObject({ code });
});
