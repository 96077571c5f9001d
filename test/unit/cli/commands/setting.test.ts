import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { type MissingReason, SETTINGS_BEFORE_JOIN } from '../../../../src/api/settings.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { run } from '../fake-context.ts';

const RECORD = { key: 'color', value: 'a\nb', by: 'anna', node: 'lb', at: '2020-05-01T12:00:00Z' };
const LIST = { node: 'lb', settings: [RECORD], bytes: 8, warnings: ['no state directory'] };

async function setting(args: readonly string[], answer: object, input: string | Buffer = '') {
  const asked: unknown[] = [];
  const call = async (...request: unknown[]) => {
    asked.push(request);
    return answer;
  };
  return {
    ...(await run(['setting', ...args], {
      client: { call: call as AgentClient['call'] },
      stdin: Readable.from([Buffer.from(input)]),
    })),
    asked,
  };
}

function change(confirmed: number, ...reasons: MissingReason[]) {
  const missing = reasons.map((reason, i) => ({ node: `m${i}`, reason }));
  return {
    key: 'color',
    value: 'green',
    members: confirmed + missing.length,
    confirmed,
    missing,
    warnings: [],
  };
}

describe('setting', () => {
  it('lists each setting on one line, and prints warnings on stderr', async () => {
    const { stdout, stderr } = await setting([], LIST);
    expect(stdout).toMatch(/^KEY +VALUE +SET BY +WHEN\ncolor +a\\\w+b +anna at lb +May \d 2020 [\d:]+\n$/);
    expect(stderr).toBe('Warning: no state directory\n');
  });

  it('prints only the value of a key, and exits with 1 for an unknown key', async () => {
    expect(await setting(['get', 'color'], LIST)).toMatchObject({ code: 0, stdout: 'a\nb\n', stderr: '' });
    expect(JSON.parse((await setting(['get', 'color', '-json'], LIST)).stdout)).toEqual(RECORD);
    expect(await setting(['get', 'colour'], LIST)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining("did you mean 'color'?"),
    });
  });

  it.each([
    [0, change(3)],
    [0, change(3, 'failed', 'unsupported')],
    [0, { ...change(1), warnings: [SETTINGS_BEFORE_JOIN] }],
    [4, { ...change(1), awaits_peers: true }],
    [4, change(3, 'unconfirmed')],
    [4, change(0, 'superseded')],
    [4, change(1, 'failed', 'failed')],
  ])('exits with %i after change %#, and names the missing members', async (code, answer) => {
    const result = await setting(['set', 'color', 'green'], answer);
    expect(result.code).toBe(code);
    expect(result.stdout).toContain(`Set color to green on ${answer.confirmed} of ${answer.members} member`);
    for (const { node } of answer.missing) expect(result.stdout).toContain(node);
  });

  it.each(['get color', 'get color -json', 'set color green -json'])(
    'prints only the warning about the first join for %s',
    async (line) => {
      const answer = { ...LIST, ...change(1), warnings: [...LIST.warnings, SETTINGS_BEFORE_JOIN] };
      const stderr = `Warning: ${SETTINGS_BEFORE_JOIN}\n`;
      expect(await setting(line.split(' '), answer)).toMatchObject({ code: 0, stderr });
    },
  );

  it.each<[string, string | Buffer, string]>([
    ['set ca -', 'one\ntwo\n', 'one\ntwo'],
    ['set ca - -json', '\ufeffone\r\n\r\n', 'one\n'],
    ['set ca - --', 'Zoë', 'Zoë'],
    ['set ca -- -', 'unread', '-'],
    ['set -- ca -', 'unread', '-'],
  ])('reads standard input for a dash unless it follows --: %s', async (line, input, value) => {
    const { asked } = await setting(line.split(' '), change(1), input);
    expect(asked).toEqual([['setting-set', expect.objectContaining({ key: 'ca', value })]]);
  });

  it.each([
    ['is empty', ''],
    ['not valid UTF-8', Buffer.from('Zoë!', 'latin1')],
    ['UTF-16', Buffer.from('\ufeffZoë', 'utf16le')],
    ['exceeds the limit', 'x'.repeat(1 << 20)],
  ])('changes nothing and reports "%s" for unusable input', async (problem, input) => {
    const stderr = expect.stringContaining(problem);
    expect(await setting(['set', 'ca', '-'], change(1), input)).toMatchObject({ code: 1, asked: [], stderr });
  });

  it.each(['', '-v', '007', '1e3'])('sends the value %j unchanged', async (value) => {
    const { asked } = await setting(['set', '--', 'color', value], change(1));
    expect(asked).toEqual([['setting-set', expect.objectContaining({ key: 'color', value })]]);
  });

  it.each([
    ['set', 'color'],
    ['set', 'color', 'a', 'b'],
    ['get'],
    ['unset', 'color'],
    ['set', 'a', 'b', '-timeout=2m'],
  ])('refuses the arguments %s %s without calling the agent', async (...args) => {
    expect(await setting(args, LIST)).toMatchObject({ code: 1, asked: [] });
  });
});
