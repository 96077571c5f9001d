import { describe, expect, it, vi } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import { conflictCodec, keyRequestCodec, keyResponseCodec } from '../../../../src/serf/messages.ts';
import { InternalQueries } from '../../../../src/serf/queries/internal.ts';
import { InternalQuery, LISTABLE_KEYS } from '../../../../src/serf/queries/params.ts';
import { Keyring } from '../../../../src/wire/keyring.ts';
import { type BenchOptions, bench, facts, statusesOn } from '../../../support/machines/serf-parts.ts';

const TIMEOUT_MS = 1_000;
const key = (n: number): Uint8Array => new Uint8Array(32).fill(n);
const request = (n: number): Uint8Array => keyRequestCodec.encode({ key: key(n) });

/** A node with `keys` keys that knows the member `web`. Every response fits. */
function node(keys = 1, options: BenchOptions = {}) {
  const all = Array.from({ length: keys }, (_, i) => key(i));
  const on = bench({ swim: { keyring: keys > 0 ? new Keyring(all, key(0)) : undefined }, ...options });
  const statuses = statusesOn(on);
  statuses.joined(0, facts('web', 3));
  on.log.length = 0;
  const respond = vi.fn();
  const internal = new InternalQueries(on.context, statuses.members, { respond, fits: () => true });
  /** Returns the response, if the node sends it at once. */
  const ask = (name: string, payload: Uint8Array | null = null): Uint8Array => {
    respond.mockClear();
    internal.handle(0, { type: 'query', id: 1, name, payload, timeoutMs: TIMEOUT_MS });
    return respond.mock.calls[0]?.[2];
  };
  return { on, respond, ask };
}

describe('a conflict query', () => {
  it('is answered with the address of the member, or with nil for an unknown name', () => {
    const { on, ask } = node();
    const voteOn = (name: string) => conflictCodec.decode(ask(InternalQuery.conflict, Buffer.from(name)));
    expect([voteOn('web'), voteOn('db')]).toMatchObject([{ addr: facts('web', 3).addr }, null]);
    expect(on.log.filter(({ level }) => level !== 'DEBUG')).toEqual([]);
  });
});

describe('a key query', () => {
  it.each([
    ['has no payload', 1, null],
    ['reaches a node without encryption', 0, request(1)],
  ])('fails with a reason if it %s', (_what, keys, payload) => {
    const response = keyResponseCodec.decode(node(keys).ask(InternalQuery.installKey, payload));
    expect(response).toMatchObject({ result: false, message: expect.stringMatching(/./) });
  });

  it.each([undefined, 'disk full'])(
    'is answered in time after a background save with the problem %s',
    (problem) => {
      const saveKeyring = vi.fn();
      const { respond, ask } = node(1, { saveKeyring });
      expect(ask(InternalQuery.installKey, request(1))).toBeUndefined();
      const [, timeoutMs, saved] = saveKeyring.mock.calls[0];
      expect(timeoutMs).toBeLessThan(TIMEOUT_MS);
      saved(0, problem);
      expect(keyResponseCodec.decode(respond.mock.calls[0][2])).toMatchObject({
        result: !problem,
        message: problem ?? '',
      });
    },
  );

  it.each([
    [InternalQuery.installKey, LISTABLE_KEYS - 1, 99, false],
    [InternalQuery.installKey, LISTABLE_KEYS, 99, true],
    [InternalQuery.useKey, LISTABLE_KEYS + 1, 1, false],
  ])('%s with %i keys warns only if it makes the keyring too large to list', (name, keys, n, warns) => {
    const { ask } = node(keys, { persistKeyring: () => undefined });
    expect(keyResponseCodec.decode(ask(name, request(n))).message !== '').toBe(warns);
  });

  it.each([
    ['no payload', null, undefined],
    ['an invalid payload', Uint8Array.of(0xc1), undefined],
    ["Serf's payload", request(0), undefined],
    ['a request for details', keyRequestCodec.encode({ key: key(0), detailed: true }), 'memory'],
  ])('for a listing with %s gets every key, and the storage only on request', (_what, payload, storage) => {
    const listing = keyResponseCodec.decode(node(2).ask(InternalQuery.listKeys, payload));
    expect([listing.keys.length, listing.message, listing.storage]).toEqual([2, '', storage]);
  });

  it('logs the reason if its response is refused', () => {
    const { on, respond, ask } = node();
    respond.mockImplementation(() => {
      throw new CodedError('ERR_QUERY_OVER', 'too late');
    });
    ask(InternalQuery.listKeys);
    expect(on.log.at(-1)).toMatchObject({ level: 'ERR', text: expect.stringContaining('too late') });
  });
});

it('logs an unknown internal query, and does not answer it', () => {
  const { on, ask } = node();
  expect(ask('_serf_future', request(1))).toBeUndefined();
  expect(on.log).toMatchObject([{ level: 'WARN' }]);
});
