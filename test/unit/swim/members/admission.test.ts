import { describe, expect, it } from 'vitest';
import { parseCidr } from '../../../../src/agent/config/validate/address.ts';
import { ipBytes } from '../../../../src/base/address.ts';
import { isAllowed } from '../../../../src/swim/members/admission.ts';
import {
  agentText,
  isInvalidVersion,
  isReeve,
  isSameVersion,
  knownVersions,
  protocolInUse,
} from '../../../../src/swim/members/versions.ts';

describe('CIDR allow list', () => {
  const allows = (ranges: string[], ip: string): boolean => isAllowed(ipBytes(ip)!, ranges.map(parseCidr));

  it('an empty list allows everything', () => {
    expect(allows([], '8.8.8.8')).toBe(true);
    expect(allows([], '::1')).toBe(true);
  });

  it.each([
    [['127.0.0.0/8'], '127.9.8.7', true],
    [['127.0.0.0/8'], '128.0.0.1', false],
    [['127.0.0.0/8'], '::1', false],
    [['::1/128'], '::1', true],
    [['::1/128'], '::2', false],
    [['10.1.2.0/23'], '10.1.3.255', true],
    [['10.1.2.0/23'], '10.1.4.0', false],
    [['10.1.2.3/32', 'fd00::/7'], 'fc12::9', true],
    [['0.0.0.0/0'], '1.2.3.4', true],
    [['127.0.0.0/8'], '::ffff:127.0.0.1', true],
  ])('%j on %s is %s', (ranges, ip, allowed) => {
    expect(allows(ranges, ip)).toBe(allowed);
  });

  it.each(['', 'x', '10.0.0.0/33', '10.0.0.0/x', '10.0.0.0/', '::/129', '10.0.0/8'])('refuses %j', (text) => {
    expect(() => parseCidr(text)).toThrow(/Invalid address range/);
  });
});

describe('versions', () => {
  const OURS = [1, 5, 1, 2, 5, 5, 0, 12, 3];

  it.each([
    ['an agent of ours', OURS, true, 'reeve 0.12.3'],
    ['one of ours that only Serf told of', OURS.slice(0, 6), true, 'reeve'],
    ['an agent of Serf', [1, 5, 2, 2, 5, 5], false, undefined],
    ['a liar', [1, 5, 2, 2, 5, 5, 9, 9, 9], false, undefined],
    ['nobody', [], false, undefined],
  ])('%s is recognised by its bytes', (_who, vsn, ours, agent) => {
    expect(isReeve(Uint8Array.from(vsn))).toBe(ours);
    expect(agentText(Uint8Array.from(vsn))).toBe(agent);
  });

  it('report the same protocol as Serf does, regardless of extra bytes', () => {
    const [ours, serf, newer, silent] = [OURS, [1, 5, 2, 2, 5, 5], [1, 5, 3, 2, 5, 5], []];
    expect([ours, serf, newer, silent].map((vsn) => protocolInUse(Uint8Array.from(vsn)))).toEqual([
      2, 2, 3, 0,
    ]);
  });

  it('drop bytes after the release, and drop an incomplete release', () => {
    const kept = (vsn: number[]): number[] => [...knownVersions(Uint8Array.from(vsn))];
    expect(kept([...OURS, 4, 4])).toEqual(OURS);
    expect(kept(OURS.slice(0, 8))).toEqual(OURS.slice(0, 6));
    expect(kept([1, 5])).toEqual([1, 5]);
  });

  it('are equal when the release is omitted, but not when it differs', () => {
    const same = (claimed: number[]): boolean =>
      isSameVersion(Uint8Array.from(claimed), Uint8Array.from(OURS));
    expect([same(OURS), same(OURS.slice(0, 6))]).toEqual([true, true]);
    expect([same([...OURS.slice(0, 8), 4]), same([1, 5, 2, 2, 5, 5])]).toEqual([false, false]);
  });

  it.each([
    [[0, 0, 0, 0, 0, 0], true],
    [[0, 5, 2, 2, 5, 5], true],
    [[5, 1, 2, 2, 5, 5], true],
    [[1, 5, 1, 1, 1, 1], false],
    [[1, 5, 2, 2, 5, 5], false],
    [[], false],
  ])('%j is invalid: %s', (vsn, nonsense) => {
    expect(isInvalidVersion(Uint8Array.from(vsn))).toBe(nonsense);
  });
});
