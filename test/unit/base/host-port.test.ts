import { describe, expect, it } from 'vitest';
import { readPort, splitHostPort } from '../../../src/base/host-port.ts';

describe('host:port', () => {
  it.each([
    ['127.0.0.1:7946', '127.0.0.1', '7946'],
    ['web-1:http', 'web-1', 'http'],
    ['[::1]:7946', '::1', '7946'],
    ['[fe80::1%eth0]:1', 'fe80::1%eth0', '1'],
    [':7373', '', '7373'],
    ['host:', 'host', ''],
  ])('%j is split', (text, host, port) => {
    expect(splitHostPort(text)).toEqual({ host, port });
  });

  // As net.SplitHostPort words them.
  it.each([
    ['', 'address : missing port in address'],
    ['host', 'address host: missing port in address'],
    ['[::1]', 'address [::1]: missing port in address'],
    ['::1', 'address ::1: too many colons in address'],
    ['[::1:7', "address [::1:7: missing ']' in address"],
    ['[::1]x:7', 'address [::1]x:7: missing port in address'],
    ['[::1]:7:8', 'address [::1]:7:8: too many colons in address'],
    ['a[b:7', "address a[b:7: unexpected '[' in address"],
    ['a]b:7', "address a]b:7: unexpected ']' in address"],
  ])("%j is rejected with Go's error message", (text, message) => {
    expect(() => splitHostPort(text)).toThrow(expect.objectContaining({ code: 'ERR_ADDRESS', message }));
  });

  it('accepts ports up to 65535 and reads an empty port as 0', () => {
    expect([readPort(''), readPort('0'), readPort('65535')]).toEqual([0, 0, 65_535]);
    expect(() => readPort('65536')).toThrow('address 65536: invalid port');
    expect(() => readPort('http')).toThrow('address tcp/http: unknown port');
  });
});
