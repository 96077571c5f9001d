import { describe, expect, it } from 'vitest';
import { decoded } from '../../../src/base/config-spec.ts';
import { POLICY_FIELDS, policyOf } from '../../../src/view-policy/config-keys.ts';
import {
  allowedOf,
  amountText,
  minimumHolds,
  partitionHolds,
  shrinkHolds,
} from '../../../src/view-policy/guards.ts';
import { select } from '../../../src/view-policy/view.ts';
import { ALIVE_ONLY, DEFAULT_GUARDS, members } from './samples.ts';

const names = (holds: readonly { guard: string }[]) => holds.map(({ guard }) => guard).join(' ');

describe('the guards that set a minimum', () => {
  it.each([
    [{}, '', 0, true, 'allow_empty'],
    [{}, '', 0, false, ''],
    [{ allowEmpty: true }, '', 0, true, ''],
    [{ allowEmpty: true }, '', 3, true, 'allow_all_failing'],
    [{ minMembers: 2 }, 'a b', 0, true, ''],
    [{ minMembers: 3 }, 'a b', 0, false, 'min_members'],
    [{ minMembers: 1 }, '', 0, true, 'allow_empty min_members'],
  ])(
    'with %j, the members %j, %d failing and content %s hold by %j',
    (config, text, failing, hasContent, held) => {
      const selection = { ...select(members(text), ALIVE_ONLY, 'me'), failing };
      expect(names(minimumHolds({ ...DEFAULT_GUARDS, ...config }, selection, hasContent))).toBe(held);
    },
  );
});

describe('max_removed', () => {
  it.each([
    [{ count: 2 }, 8, 0, undefined],
    [{ count: 2 }, 7, 0, '3 of 10 members would be removed, but the limit is 2'],
    [{ share: 0.5 }, 5, 0, undefined],
    [
      { share: 0.25 },
      9,
      2,
      '3 of 10 members would be removed, 2 of them only suspected so far, but the limit is 25%',
    ],
  ])('of %j with %d of ten live and %d suspected reports %j', (maxRemoved, live, suspected, text) => {
    expect(shrinkHolds({ ...DEFAULT_GUARDS, maxRemoved }, { live, suspected, peak: 10 }, '')[0]?.text).toBe(
      text,
    );
  });
});

describe('the guards that detect a partition', () => {
  const config = { ...DEFAULT_GUARDS, requireQuorum: 0.5, holdWhenIsolated: true };
  const calm = { live: 10, peak: 10, suspected: 0, silent: false, isWholeCluster: false };

  it.each([
    [{ live: 5 }, ''],
    [{ live: 4 }, 'require_quorum'],
    [{ live: 4, peak: 9 }, 'require_quorum'],
    [{ live: 1, peak: 1 }, 'hold_when_isolated'],
    [{ live: 1, peak: 1, isWholeCluster: true }, ''],
    [{ silent: true }, 'require_quorum hold_when_isolated'],
    [{ live: 2, peak: 2, suspected: 1 }, 'hold_when_isolated'],
    [{ live: 3, peak: 3, suspected: 1 }, ''],
  ])('with %j hold by %j', (cluster, held) => {
    expect(names(partitionHolds(config, { ...calm, ...cluster }))).toBe(held);
  });

  it('do not count suspected members for the quorum', () => {
    expect(partitionHolds(config, { ...calm, live: 9, suspected: 5 })[0]?.text).toBe(
      '4 of the 10 recently seen members are alive, 5 more are suspected, but 5 are needed',
    );
  });
});

describe('an amount', () => {
  it.each([
    [{ count: 3 }, 100, 3, '3'],
    [{ share: 0.25 }, 10, 2, '25%'],
    [{ share: 0.29 }, 100, 29, '29%'],
    [{ share: 1 }, 7, 7, '100%'],
    [{ share: 0.005 }, 1000, 5, '0.5%'],
  ] as const)('%j of %d allows %d and reads %s', (amount, total, allowed, text) => {
    expect([allowedOf(amount, total), amountText(amount)]).toEqual([allowed, text]);
  });
});

describe('the configuration of the guards', () => {
  const guardsOf = (key: string, text: string) =>
    policyOf(decoded(POLICY_FIELDS, new Map([['guards', new Map([[key, text]])]]))).guards;

  it.each([
    ['max_removed', '3', { maxRemoved: { count: 3 } }],
    ['max_removed', '25%', { maxRemoved: { share: 0.25 } }],
    ['require_quorum', '100%', { requireQuorum: 1 }],
  ])('reads %s=%s as %j', (key, text, expected) => {
    expect(guardsOf(key, text)).toMatchObject(expected);
  });

  it.each([
    ['max_removed', '0.5'],
    ['require_quorum', '50'],
    ['require_quorum', '101%'],
  ])('rejects %s=%s', (key, text) => {
    expect(() => guardsOf(key, text)).toThrow(expect.objectContaining({ code: 'ERR_CONFIG_RANGE' }));
  });
});
