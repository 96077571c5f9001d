import { describe, expect, it } from 'vitest';
import { nodeNameError, serfConfigErrors } from '../../../src/serf/config.ts';
import { admissionError } from '../../../src/serf/members/admission.ts';
import { encodeTags } from '../../../src/serf/members/tags.ts';
import { type SerfOverrides, serfConfig } from '../../support/machines/serf-node.ts';
import { facts } from '../../support/machines/serf-parts.ts';

const ADDRESS = { ip: '10.0.0.1', port: 7946 };
const faults = (settings: SerfOverrides, name = 'n1') =>
  serfConfigErrors(serfConfig(name, ADDRESS, settings)).map(({ message }) => message);

describe('invalid settings', () => {
  it.each([
    [{ protocolVersion: 1 }, "Protocol version '1' too low. Must be in range: [2, 5]"],
    [{ protocolVersion: 6 }, "Protocol version '6' too high. Must be in range: [2, 5]"],
    [{ userEventSizeLimit: 9217 }, 'user event size limit exceeds limit of 9216 bytes'],
  ])('%j are refused', (settings, text) => expect(faults(settings)).toEqual([text]));

  it('a node name is validated only when validation is enabled', () => {
    expect(faults({}, 'no good')).toEqual([]);
    expect(faults({ validateNodeNames: true }, 'no good')).toEqual([
      expect.stringContaining('Node name contains invalid characters'),
    ]);
    expect(faults({ validateNodeNames: true }, 'web-1.example')).toEqual([]);
  });

  it('a node that no peer would accept is also rejected locally', () => {
    expect(faults({}, 'x'.repeat(1_025))).toEqual([expect.stringContaining('Node name is 1025 characters')]);
    const config = serfConfig('n1', ADDRESS, {});
    const cidrsAllowed = [{ addr: Uint8Array.of(192, 168, 0, 0), bits: 16 }];
    const [fault] = serfConfigErrors({ ...config, swim: { ...config.swim, cidrsAllowed } });
    expect(fault?.message).toBe('the address of this node, 10.0.0.1, is outside the ranges in cidrs_allowed');
  });

  it.each([
    ['x'.repeat(128), undefined],
    ['x'.repeat(129), 'Node name is 129 characters. Valid length is between 1 and 128 characters'],
    ['', 'Node name is 0 characters. Valid length is between 1 and 128 characters'],
  ])('name %#: %s', (name, fault) => expect(nodeNameError(name)).toBe(fault));

  it('characters are validated before length', () => {
    expect(nodeNameError('_'.repeat(200))).toMatch(/^Node name contains invalid characters/);
  });

  it('tags count with their magic byte', () => {
    expect(encodeTags(new Map([['k', 'x'.repeat(505)]]), 5)).toHaveLength(512);
    expect(() => encodeTags(new Map([['k', 'x'.repeat(506)]]), 5)).toThrow(
      'Encoded length of tags exceeds limit of 512 bytes',
    );
  });
});

describe('the merge hook', () => {
  const odd = { ...facts('bad name'), addr: new Uint8Array(5) };

  it('without one nothing is checked', () => {
    expect(admissionError({ admit: undefined, validateNodeNames: true }, [odd], true)).toBeUndefined();
  });

  it.each([
    [true, odd, /^Node name contains invalid characters/],
    [false, odd, 'IP byte length is invalid: 5 bytes is not either 4 or 16'],
    [
      false,
      { ...facts('x'), meta: new Uint8Array(513) },
      'Encoded length of tags exceeds limit of 512 bytes',
    ],
    [false, facts('x', 1, { a: 'b' }), 'x has a=b, merging false'],
  ])('names validated %s: case %#', (validateNodeNames, member, reason) => {
    const fault = admissionError(
      {
        validateNodeNames,
        admit: ([one], merging) => `${one?.name} has a=${one?.tags.get('a')}, merging ${merging}`,
      },
      [member],
      false,
    );
    expect(fault).toMatch(reason);
  });
});
