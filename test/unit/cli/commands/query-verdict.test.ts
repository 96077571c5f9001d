import { describe, expect, it, vi } from 'vitest';
import type { QueryResult } from '../../../../src/base/requests.ts';
import type { ClientQueryRecord } from '../../../../src/servers/rpc/wire/records.ts';
import { ack, type FakeWorld, member, response, run, streamOf } from '../fake-context.ts';

const tagged = (name: string, key: string, value: string) => member(name, { tags: new Map([[key, value]]) });

/** The end of a query. Every reason has the same text, because only the result may decide. */
function end(results: Record<string, QueryResult>, awaitsJoin = false): ClientQueryRecord {
  const reasons = new Map(Object.keys(results).map((name) => [name, 'no handler matches']));
  return { type: 'silent', names: [], reasons, results: new Map(Object.entries(results)), awaitsJoin };
}

describe('the exit code of a query without -strict', () => {
  const query = (words: string[], records: ClientQueryRecord[], world: FakeWorld = {}) => {
    const client = { members: async () => [member('a'), member('b')], query: async () => streamOf(records) };
    return run(['query', ...words, 'backup'], { client, ...world });
  };
  const saved = response('a', 'saved');

  it.each<[string, ClientQueryRecord[], number]>([
    ['a member has no handler', [saved, end({ b: 'no handler' })], 0],
    ['a handler has succeeded without output', [end({ a: 'succeeded', b: 'no handler' })], 0],
    ['a Serf agent is silent', [saved, end({ b: 'unreported' })], 0],
    ['only a Serf agent can have run it', [ack('b'), end({ a: 'no handler', b: 'unreported' })], 0],
    ['the sending agent collects no results', [ack('a'), ack('b')], 0],
    ['a response begins with ERROR', [saved, response('b', 'ERROR: an old line')], 0],
    ['a handler has failed', [saved, end({ b: 'failed' })], 4],
    ['a handler is still running', [saved, end({ b: 'incomplete' })], 4],
    ['a member has failed during the query', [saved, ack('b'), end({})], 4],
    ['no member has a handler', [ack('a'), ack('b'), end({ a: 'no handler', b: 'no handler' })], 4],
    ['no Serf agent has received it', [end({ a: 'no handler', b: 'unreported' })], 4],
    ['the agent has not reached its cluster', [saved, end({ b: 'no handler' }, true)], 4],
  ])('if %s', async (_condition, records, code) => {
    const result = await query([], records);
    expect([result.code, result.stderr === '']).toEqual([code, code === 0]);
    expect(await query([], records, { program: 'serf' })).toMatchObject({ code: 0, stderr: '' });
  });

  it('names only the members that have made it fail', async () => {
    const { stderr } = await query([], [end({ a: 'no handler', b: 'failed' })]);
    expect(stderr).toBe(
      'No answer from: b\n  b: no handler matches\nThe query has failed, or has no result, on b.\n',
    );
  });

  it.each([[[]], [['-strict']]])('is 4 with %j if a second handler of a member has failed', async (words) => {
    expect(await query(words, [saved, response('b', 'saved'), end({ b: 'failed' })])).toMatchObject({
      code: 4,
      stderr: expect.stringMatching(/^Another handler has not succeeded on: b\n {2}b: /),
    });
  });

  it('is 4 if a named node is not a member, but not if it lacks a handler', async () => {
    expect((await query(['-node=a', '-node=c'], [saved, end({})])).code).toBe(4);
    expect((await query(['-node=a', '-node=b'], [saved, end({ b: 'no handler' })])).code).toBe(0);
  });
});

describe('a tag filter of a query', () => {
  async function query(filter: string, value: string, world: FakeWorld = {}) {
    const members = [tagged('a', 'env', 'prod'), tagged('b', 'env', value)];
    const send = vi.fn(async (_request) => streamOf([response('a', 'ok'), response('b', 'ok')]));
    const client = { members: async () => members, query: send };
    const result = await run(['query', `-tag=env=${filter}`, 'restart'], { client, ...world });
    return { ...result, sent: send.mock.calls[0]?.[0].filterTags.get('env') };
  }

  it.each([
    ['prod', 'preprod', '^prod$', '.*prod.*'],
    ['prod', 'prod,eu', '^prod$', '.*prod.*'],
    ['prod|test', 'preprod', '^(prod|test)$', '.*(prod|test).*'],
    ['pro[^x]', 'preprod', '^(pro[^x])$', '.*(pro[^x]).*'],
  ])('%s is refused if it matches a part of %s, and both forms work', async (filter, value, ...forms) => {
    const { code, sent, stderr } = await query(filter, value);
    expect([code, sent]).toEqual([1, undefined]);
    expect(stderr).toContain(`matches only part of the value on b (env=${value})`);
    for (const form of forms) {
      expect(stderr).toContain(`reeve query '-tag=env=${form}' restart\n`);
      expect((await query(form, value)).code).toBe(0);
    }
  });

  it.each(['^pro', 'prod$', '(^|,)prod(,|$)', '\\bprod\\b'])('%s is sent as it is', async (filter) => {
    expect(await query(filter, 'eu,prod')).toMatchObject({ code: 0, sent: filter });
  });

  it('is anchored, because the sender may not list every member', async () => {
    expect(await query('prod', 'test')).toMatchObject({ code: 0, sent: '^(?s:prod)$' });
  });

  it('matches any part under the name serf', async () => {
    expect(await query('prod', 'preprod', { program: 'serf' })).toMatchObject({ code: 0, sent: 'prod' });
  });
});
