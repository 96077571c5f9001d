import { describe, expect, test } from 'vitest';
import { textOfBytes } from '../../../../src/base/bytes.ts';
import { handlerEnvironment } from '../../../../src/handlers/input/environment.ts';
import { handlerInput } from '../../../../src/handlers/input/stdin.ts';
import { member, query, user } from '../../events/samples.ts';

describe('handlerEnvironment', () => {
  const self = (tags: Record<string, string>) => ({ name: 'a', tags: new Map(Object.entries(tags)) });

  test("is the agent's environment without secrets, overridden by Serf's variables", () => {
    const environment = handlerEnvironment(user('deploy', 7), {
      inherited: {
        PATH: '/bin',
        SERF_EVENT: 'old',
        SERF_RPC_AUTH: 's',
        REEVE_RPC_AUTH: 's',
        SERF_ENCRYPT: 's',
      },
      self: self({ role: 'db' }),
    });
    expect(environment).toEqual({
      PATH: '/bin',
      SERF_EVENT: 'user',
      SERF_SELF_NAME: 'a',
      SERF_SELF_ROLE: 'db',
      SERF_TAG_ROLE: 'db',
      SERF_USER_EVENT: 'deploy',
      SERF_USER_LTIME: '7',
    });
  });

  test('a role that is not set is an empty variable', () => {
    const environment = handlerEnvironment(query('q'), { inherited: {}, self: self({}) });
    expect(environment).toMatchObject({ SERF_SELF_ROLE: '', SERF_QUERY_NAME: 'q', SERF_QUERY_LTIME: '1' });
  });

  test.each([
    ['bad-tag', 'BAD_TAG'],
    ['straße', 'STRA_E'],
    ['a😀b', 'A_B'],
    ['ﬁx', '_X'],
    ['ıſ', 'IS'],
    ['é.1', '__1'],
    ['nul\0=', 'NUL__'],
  ])('tag %j is SERF_TAG_%s', (tag, variable) => {
    const source = { inherited: {}, self: self({ [tag]: 'v' }) };
    expect(handlerEnvironment(query('q'), source)).toHaveProperty(`SERF_TAG_${variable}`, 'v');
  });

  test('a NUL in a value becomes U+FFFD, because no environment can hold it', () => {
    const source = { inherited: {}, self: self({ t: 'a\0b' }) };
    expect(handlerEnvironment(query('q'), source)).toHaveProperty('SERF_TAG_T', 'a\ufffdb');
  });

  test("is recomputed when the agent's variables change", () => {
    const source = { inherited: { A: '1', B: '2' }, self: self({}) };
    expect(handlerEnvironment(query('q'), source)).toMatchObject({ A: '1', B: '2' });
    expect(handlerEnvironment(query('q'), { ...source, inherited: { A: '3' } })).toMatchObject({ A: '3' });
  });
});

describe('handlerInput', () => {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

  test('has four columns and a newline for every member, also when they are empty', () => {
    const members = [
      member('foo', {
        tags: new Map([
          ['role', 'bar'],
          ['foo', 'bar'],
        ]),
      }),
      member('c'),
    ];
    expect(text(handlerInput({ type: 'member-join', members }))).toBe(
      'foo\t10.0.0.1\tbar\trole=bar,foo=bar\nc\t10.0.0.1\t\t\n',
    );
  });

  test('escapes tab and newline in name, role and tags, and nothing else', () => {
    const one = member('a\tb', {
      tags: new Map([
        ['role', 'x\ny'],
        ['p', '\\ ,='],
      ]),
    });
    expect(text(handlerInput({ type: 'member-leave', members: [one] }))).toBe(
      'a\\tb\t10.0.0.1\tx\\ny\trole=x\\ny,p=\\ ,=\n',
    );
  });

  test('keeps bytes that are not UTF-8', () => {
    const name = textOfBytes(Uint8Array.of(0x61, 0xff));
    expect(text(handlerInput({ type: 'member-join', members: [member(name)] }))).toBe(
      'a\xff\t10.0.0.1\t\t\n',
    );
  });

  test.each([
    [new Uint8Array(16).fill(1), '101:101:101:101:101:101:101:101'],
    [new Uint8Array(0), '<nil>'],
    [Uint8Array.of(1, 2), '?0102'],
  ])('writes the address %j as Go does', (addr, expected) => {
    expect(text(handlerInput({ type: 'member-join', members: [member('a', { addr })] }))).toBe(
      `a\t${expected}\t\t\n`,
    );
  });

  test.each([
    [null, ''],
    ['', ''],
    ['x', 'x\n'],
    ['x\n', 'x\n'],
    ['\n', '\n'],
  ])('payload %j reads as %j', (payload, expected) => {
    const bytes = payload === null ? null : Buffer.from(payload);
    expect(text(handlerInput(user('u', 1, { payload: bytes })))).toBe(expected);
    expect(text(handlerInput(query('q', { payload: bytes })))).toBe(expected);
  });
});
