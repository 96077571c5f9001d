import { describe, expect, it } from 'vitest';
import { MAINT_TAG } from '../../../src/api/service.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { parseState, stateJson } from '../../../src/feature-api/guard-state.ts';
import { listedInstances } from '../../../src/features/render/template/listed-instances.ts';
import type { GuardConfig } from '../../../src/view-policy/config.ts';
import type { ClusterFacts, GuardState } from '../../../src/view-policy/types.ts';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { member, members } from './samples.ts';
import { MINUTE, SECOND, Watch } from './watch.ts';

/** The debounce time and one poll of a hold. */
const AT_ONCE = 2 * SECOND;
const WINDOW = { quorumWindowMs: MINUTE };
const PAIR = 'a/db b/db:failing';

/** Instances written as `a/db b/db:failing`. Those of `db` have no fallback. */
function offering(instances: string): Partial<ClusterFacts> {
  const list = instances.split(' ').map((word) => {
    const [node, name, status = 'passing'] = word.split(/[/:]/);
    return { node, name, port: 1, status, fallback: name !== 'db' };
  });
  const source = listedInstances(list, (why) => new CodedError('ERR_MEMBERS_FILE', why));
  return { services: { ...source, pending: () => [] } };
}

describe.each([
  { provides: 'db', name: undefined, rest: '' },
  { provides: 'db', name: 'a', rest: '' },
  { provides: '*', name: 'a|b|w', rest: 'w/web' },
])('a primary with a standby, for provides $provides and name $name', ({ rest, ...selected }) => {
  const listed = `a/db ${rest}`.trim();
  const balancer = (guards: Partial<GuardConfig> = {}, saved?: GuardState) =>
    new Watch({ ...WINDOW, ...guards }, saved, { filter: viewFilter(selected) });
  const sees = (watch: Watch, hosts: string, forMs: number, instances = PAIR, more = {}) =>
    watch.sees(`${hosts} w`, forMs, { ...offering(`${instances} w/web`), ...more });
  const serving = (guards?: Partial<GuardConfig>) => sees(balancer(guards), 'a b', MINUTE);
  const holding = () => sees(serving(), '=a b', AT_ONCE);
  const restarted = (before: Watch) =>
    balancer({}, parseState(JSON.parse(JSON.stringify(stateJson(before.subject.savedState()!, 0))), 0));

  /** If the filter hides the standby, the primary is the file's last entry, which stays until approval. */
  const isLast = selected.name === 'a';
  const released = isLast ? { file: listed, held: 'allow_empty' } : { file: rest, held: '' };

  it.each(['=a b', '-a b', '-a -b', '=a =b'])(
    'stays for the quorum window among %s, and then only as the last entry',
    (hosts) => {
      const watch = sees(serving(), hosts, 58 * SECOND);
      expect(watch.written.every((file) => file === listed)).toBe(true);
      expect(watch.subject.status).toMatchObject({ state: 'held', kept: ['a/db'] });
      if (isLast || (rest === '' && !hosts.endsWith(' b'))) {
        expect(sees(watch, hosts, 2 * MINUTE)).toMatchObject({ file: listed, held: 'allow_empty' });
        expect(watch.subject.approve()).toBe(true);
      }
      expect(sees(watch, hosts, 2 * AT_ONCE)).toMatchObject({ file: rest, held: '' });
    },
  );

  it('ends the hold when its agent returns', () => {
    expect(sees(holding(), 'a b', 0)).toMatchObject({ file: listed, held: '' });
  });

  it('is replaced when a selected standby is promoted, and is never listed beside it', () => {
    const watch = sees(holding(), '=a b', AT_ONCE, 'a/db b/db');
    const after = isLast ? ['allow_empty'] : [`b/db ${rest}`.trim(), ''];
    expect([...new Set(watch.written), watch.held]).toEqual([listed, ...after]);
  });

  it('is released when a third instance is healthy, whether it is selected or not', () => {
    const watch = sees(holding(), '=a b c', selected.name ? 20 * SECOND : AT_ONCE, `${PAIR} c/db:warning`);
    expect(watch).toMatchObject(selected.name ? released : { file: 'c/db', held: '' });
  });

  it.each([
    ['a', 'failing'],
    ['a', 'maintenance'],
    ['=a', 'failing'],
    ['-a', 'maintenance'],
  ])('is released at once if %s has last reported %s', (host, status) => {
    const watch = sees(serving(), `${host} b`, AT_ONCE, `a/db:${status} b/db:failing`);
    expect(watch).toMatchObject(host === 'a' && status === 'failing' ? { file: rest, held: '' } : released);
  });

  it('is released at once after the drain before a shutdown', () => {
    const drained = [member('a', 'left', { [MAINT_TAG]: 'shutdown' }), ...members('b me w')];
    expect(sees(serving(), '', AT_ONCE, PAIR, { members: drained })).toMatchObject(released);
  });

  it.each([serving, holding])('is released at once by leave or force-leave (%#)', (start) => {
    const departureOf = (name: string) => (name === 'a' ? 'gone' : undefined);
    expect(sees(start(), '=a b', AT_ONCE, PAIR, { departureOf })).toMatchObject(released);
  });

  it('is removed at once with allow_empty, or on approval', () => {
    expect(sees(serving({ allowEmpty: true }), '=a b', AT_ONCE).file).toBe(rest);
    const watch = holding();
    expect(watch.subject.approve()).toBe(true);
    expect(sees(watch, '=a b', AT_ONCE)).toMatchObject({ file: rest, held: '' });
  });

  it("stays for the rest of the window after a restart of the balancer's agent", () => {
    const watch = restarted(sees(holding(), '=a b', 28 * SECOND));
    expect(sees(watch, 'b', 29 * SECOND).file).toBe(listed);
    expect(sees(watch, 'b', 2 * AT_ONCE)).toMatchObject(released);
  });

  it("is released after a restart of the balancer's agent if it was replaced meanwhile", () => {
    const watch = sees(restarted(holding()), 'b', AT_ONCE, 'b/db');
    expect(watch.written.join().includes('a/db')).toBe(isLast);
    expect(watch.held).toBe(released.held);
  });
});

describe('a primary', () => {
  const serving = (provides: string, instances: string, guards: Partial<GuardConfig> = {}) =>
    new Watch({ ...WINDOW, ...guards }, undefined, { filter: viewFilter({ provides, name: 'a|b|me' }) }).sees(
      'a b',
      MINUTE,
      offering(instances),
    );

  it('is removed after the quorum window on a standby that is the only member left', () => {
    const pair = 'a/db me/db:failing';
    const watch = serving('db', pair);
    expect(watch.sees('-a -b', 58 * SECOND, offering(pair)).file).toBe('a/db');
    expect(watch.sees('-a -b', 2 * AT_ONCE, offering(pair)).file).toBe('');
  });

  it('stays beyond the quorum window while the balancer is isolated, or for min_members', () => {
    expect(serving('db', PAIR).sees('-a -b', 2 * MINUTE, offering(PAIR)).file).toBe('a/db');
    const watch = serving('db', PAIR, { minMembers: 1 });
    expect(watch.sees('-a b', 2 * MINUTE, offering(PAIR)).file).toBe('a/db');
  });

  it.each([{}, { minMembers: 1 }])(
    'stays with the guards %j if the healthy instance is outside the filter',
    (guards) => {
      const sites = offering('a/db c/db');
      const watch = serving('db', 'a/db', guards).sees('a b c', MINUTE, sites);
      expect(watch.sees('=a b c', 2 * MINUTE, sites).file).toBe('a/db');
      expect(watch.sees('=a b c', AT_ONCE, offering('a/db b/db c/db')).file).toBe('b/db');
    },
  );

  it('does not keep the other services of its host', () => {
    const all = `${PAIR} a/web b/web`;
    expect(serving('*', all).sees('=a b', AT_ONCE, offering(all)).file).toBe('a/db b/web');
  });

  it('without a standby is treated like any other instance', () => {
    const lone = 'a/db b/web';
    expect(serving('db', lone).sees('=a b', 2 * MINUTE, offering(lone)).file).toBe('a/db');
    expect(serving('*', lone).sees('=a b', AT_ONCE, offering(lone)).file).toBe('b/web');
  });

  it('is removed at once if its tags no longer match', () => {
    const watch = new Watch({}, undefined, {
      filter: viewFilter({ provides: 'db', tags: new Map([['off', '']]) }),
    }).sees('a b', MINUTE, offering(PAIR));
    const retagged = [member('a', 'alive', { off: '1' }), ...members('b me')];
    expect(watch.sees('', AT_ONCE, { ...offering(PAIR), members: retagged }).file).toBe('');
  });
});
