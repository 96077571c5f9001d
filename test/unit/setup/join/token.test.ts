import { describe, expect, it } from 'vitest';
import { encodeBase64 } from '../../../../src/base/base64.ts';
import { holdsToken } from '../../../../src/base/token-text.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { decodeToken, encodeToken } from '../../../../src/setup/join/token.ts';
import { run } from '../../cli/fake-context.ts';

const CONTENT = {
  key: Uint8Array.from({ length: 32 }, (_, index) => index * 7),
  label: 'café',
  addresses: [
    { ip: '127.171.9.1', port: 7946 },
    { ip: '::1', port: 1 },
  ],
};
const TOKEN = encodeToken(CONTENT);

describe('a join token', () => {
  it.each([TOKEN, `${TOKEN}\r\n`, `Run this:\n\n  sudo reeve join ${TOKEN}\n`])('is read from %j', (text) => {
    expect(decodeToken(text)).toEqual(CONTENT);
  });

  it('is rejected if it is cut or altered at any position', () => {
    for (let at = 'reeve1-'.length; at < TOKEN.length; at += 1) {
      const altered = TOKEN.slice(0, at) + (TOKEN[at] === 'A' ? 'B' : 'A') + TOKEN.slice(at + 1);
      for (const text of [TOKEN.slice(0, at), altered]) expect(() => decodeToken(text)).toThrow('incomplete');
    }
  });

  it('is recognized beside a domain name or a dot', () => {
    const shortest = encodeToken({
      key: CONTENT.key.slice(0, 16),
      label: '',
      addresses: [CONTENT.addresses[0]],
    });
    const texts = [`${shortest}.example`, `${TOKEN.slice(1)}.`, `seed.example ${TOKEN.slice(0, 30)}`];
    expect(texts.filter(holdsToken)).toEqual(texts);
  });

  it('is not confused with a host name', () => {
    const names = [
      'reeve1-database.example',
      'reeve1-database:7946',
      `${'a'.repeat(63)}.example`,
      'FD00::AB',
      'internal-Prod-Seeds-1A2B3C4D5E6F7-123456789.elb.example',
      'seeds.Internal-Prod-Seeds-1A2B3C4D5E6F7-123456789.1st.example:7946',
      'reeve1-Prod-Seeds-123456789.elb.example',
    ];
    expect(names.filter(holdsToken)).toEqual([]);
  });

  it.each([
    [['join', TOKEN.slice(0, 30)], 'incomplete'],
    [['join', TOKEN.slice(1)], 'not a join token'],
    [['join', TOKEN.replace('1', '2')], 'Upgrade reeve'],
    [['join', TOKEN.slice(0, 30), TOKEN.slice(30)], 'one token'],
    [['join', '-token-file', TOKEN], 'path of a file'],
    [['join', '-tag', TOKEN], 'needs a join token'],
    [['join', `-${TOKEN}`], ''],
    [['init', TOKEN], 'an address or a token'],
    [[TOKEN], 'join token'],
  ])('is not echoed by mistaken command %#', async (words, message) => {
    const { code, stdout, stderr } = await run(words);
    expect(code).not.toBe(0);
    expect(stderr).toContain(message);
    expect(stdout + stderr).not.toContain(TOKEN.slice(10, 25));
  });
});

it.each([
  ['-tag', 'role=web', '10.0.0.1'],
  ['10.0.0.1', '-tag', 'role=web'],
])('join %s %s %s fails instead of ignoring the tag', async (...words) => {
  expect(await run(['join', ...words])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('-tag needs'),
  });
});

describe('reeve token', () => {
  const agentWith = (keys: readonly Uint8Array[]) => {
    const info = { keys: keys.map(encodeBase64), label: 'café', addresses: ['127.171.9.1:7946', '[::1]:1'] };
    return { client: { call: (async () => info) as AgentClient['call'] } };
  };

  it('prints the join command with the primary key, or only the token', async () => {
    const world = agentWith([CONTENT.key, new Uint8Array(16)]);
    expect((await run(['token'], world)).stdout).toBe(`sudo reeve join ${TOKEN}\n`);
    expect((await run(['token', '-q'], world)).stdout).toBe(`${TOKEN}\n`);
  });

  it('points to the migration if the agent has no key', async () => {
    expect((await run(['token'], agentWith([]))).stderr).toContain('encryption.md');
  });
});
