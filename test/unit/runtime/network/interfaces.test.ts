import { describe, expect, it } from 'vitest';
import {
  chooseAddress,
  isPrivate,
  mappedBytes,
  parseDefaultRoute,
  privateAddress,
} from '../../../../src/runtime/network/interfaces.ts';

const address = (name: string, ip: string, prefix = 24) => ({ name, ip, prefix });

describe('isPrivate', () => {
  it.each([
    '10.1.2.3',
    '172.16.0.1',
    '172.31.255.255',
    '192.168.0.1',
    '100.64.0.1',
    '100.127.9.9',
    '198.19.0.1',
    'fd00::1',
    'fc00::1',
    '192.88.99.5',
    '2001:41d0::5',
    '2002::1',
  ])('takes %s', (ip) => expect(isPrivate(ip)).toBe(true));

  it.each([
    '8.8.8.8',
    '172.32.0.1',
    '172.15.0.1',
    '100.128.0.1',
    '192.169.0.1',
    '127.0.0.1',
    '169.254.1.1',
    '192.0.2.1',
    'fe80::1',
    '2001:db8::1',
    '2a01:41d0::5',
    '::1',
    'nonsense',
  ])('refuses %s', (ip) => expect(isPrivate(ip)).toBe(false));
});

it('suggests what to configure when the host reports no addresses', () => {
  const find = (): never => {
    throw new Error('uv_interface_addresses returned Unknown system error 97');
  };
  expect(() => privateAddress('0.0.0.0', find)).toThrow(
    /without netlink\): bound to 0\.0\.0\.0; .*-advertise.*'advertise: ADDRESS' to \/etc\/reeve\/advertise\.yaml/,
  );
});

describe('chooseAddress', () => {
  const host = [
    address('lo', '10.255.0.1', 32),
    address('eth1', '10.1.0.1'),
    address('eth0', 'fd00::5'),
    address('eth0', '10.0.0.5'),
    address('eth2', '8.8.8.8'),
  ];

  it('prefers the interface of the default route, then the family asked for', () => {
    expect(chooseAddress(host, 'eth0', 4)).toBe('10.0.0.5');
    expect(chooseAddress(host, 'eth0', 6)).toBe('fd00::5');
    expect(chooseAddress(host, 'eth1', 6)).toBe('10.1.0.1');
    expect(chooseAddress(host, undefined, 4)).toBe('10.1.0.1');
    expect(chooseAddress(host, undefined, 6)).toBe('fd00::5');
  });

  it('looks elsewhere when the default route leads over a public address', () => {
    expect(chooseAddress(host, 'eth2', 4)).toBe('10.1.0.1');
  });

  it('prefers the larger network, and uses an address of loopback that others can reach', () => {
    const two = [address('eth0', '192.168.1.2'), address('eth1', '10.1.2.3', 8)];
    expect(chooseAddress(two, undefined, 4)).toBe('10.1.2.3');
    expect(chooseAddress(two, 'eth0', 4)).toBe('192.168.1.2');
    expect(chooseAddress([address('lo', '127.0.0.1', 8), address('lo', '10.255.0.1', 32)], 'eth0', 4)).toBe(
      '10.255.0.1',
    );
  });

  it.each(['docker0', 'br-0123456789ab', 'virbr0'])(
    'takes an address of %s only if there is no other',
    (name) => {
      const bridge = address(name, '172.17.0.1', 16);
      expect(chooseAddress([bridge, address('eth1', '10.1.2.3')], 'eth0', 4)).toBe('10.1.2.3');
      expect(chooseAddress([bridge], 'eth0', 4)).toBe('172.17.0.1');
    },
  );

  it('finds nothing among loopback and public addresses', () => {
    expect(
      chooseAddress([address('lo', '127.0.0.1', 8), address('eth0', '8.8.8.8')], 'eth0', 4),
    ).toBeUndefined();
  });
});

describe('parseDefaultRoute', () => {
  const heading = 'Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n';
  const route = (name: string, destination: string, metric: number, mask: string, gateway = '0100000A') =>
    `${name}\t${destination}\t${gateway}\t0003\t0\t0\t${metric}\t${mask}\t0\t0\t0\n`;

  it('takes the default route of the lowest metric that has a gateway', () => {
    const table =
      heading +
      route('eth2', '0000A8C0', 0, '00FFFFFF') +
      route('wlan0', '00000000', 600, '00000000') +
      route('wg0', '00000000', 50, '00000000', '00000000') +
      route('eth0', '00000000', 100, '00000000');
    expect(parseDefaultRoute(table)).toBe('eth0');
  });

  it('finds no route in a table without a default route, or in invalid input', () => {
    expect(parseDefaultRoute(heading + route('eth0', '0000A8C0', 0, '00FFFFFF'))).toBeUndefined();
    expect(parseDefaultRoute('')).toBeUndefined();
    expect(parseDefaultRoute('a\nb\n\n')).toBeUndefined();
  });
});

describe('mappedBytes', () => {
  it('maps four bytes and leaves sixteen alone', () => {
    expect(Buffer.from(mappedBytes(Uint8Array.of(10, 9, 8, 7))).toString('hex')).toBe(
      '00000000000000000000ffff0a090807',
    );
    const v6 = new Uint8Array(16).fill(1);
    expect(mappedBytes(v6)).toBe(v6);
  });
});
