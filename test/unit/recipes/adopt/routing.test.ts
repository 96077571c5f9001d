import { expect, test } from 'vitest';
import { noteText } from '../../../../src/base/notes.ts';
import { type AdoptRequest, planAdoption } from '../../../../src/recipes/adopt/adopt.ts';

const NAMES: Record<string, string[]> = {
  web1: ['10.0.0.1'],
  web2: ['10.0.0.2'],
  pool: ['10.0.0.9', '10.0.0.1'],
};

/** Returns the warnings for a file whose lines are separated by `|`. */
async function warnings(lines: string, more: Partial<AdoptRequest> = {}): Promise<string> {
  const adoption = await planAdoption({
    program: lines.startsWith('upstream') ? 'nginx' : 'haproxy',
    name: 'lb',
    path: '/f',
    text: `${lines.replaceAll('|', '\n')}\n`,
    section: 'app',
    chosen: new Map(),
    candidates: async () =>
      ['web1', 'web2'].map((name) => ({ name, node: name, address: NAMES[name]![0]!, isAlive: true })),
    resolve: async (host) => NAMES[host] ?? [],
    ...more,
  });
  return adoption!.notes
    .map(noteText)
    .filter((note) => note.startsWith('Warning'))
    .join('\n');
}

test.each([
  ['backend app|server a web1:80 addr 10.1.0.1', 'names one host'],
  ['backend app|server a web1:80 sni str(a.test)|server x 10.9.9.9:80 sni str(x.test)', 'names one host'],
  ['backend app|server a web1:80 verifyhost a.test', 'names one host'],
  ['frontend f|acl a srv_name a|use_backend app|backend app|server a web1:80', 'from a to web1'],
  ['backend app|# BEGIN reeve lb|server x 10.9.9.9:80 addr 10.1.0.9|# END reeve lb', 'names one host'],
  ['backend app|server a pool:80', 'from 10.0.0.9 to 10.0.0.1'],
  ['upstream app { server pool; }', 'one line for each'],
  ['upstream app { server web1 route=a; server 10.9.9.9 route=x; }', "'route=a' in"],
  ['upstream app { server web1 max_fails=2 "sid=a"; }', "'sid=a' in"],
  ['upstream app { server web1 drain; server 10.9.9.9; }', "'drain' in"],
  ['upstream app { server web1 drain; server web2 drain; }', "'drain' in"],
  ['upstream app {|# BEGIN reeve lb|server 10.9.9.9 route=x;|# END reeve lb|}', "'route=x' in"],
])('refuses %j, and warns with -force', async (lines, message) => {
  await expect(warnings(lines)).rejects.toThrow(message);
  expect(await warnings(lines, { force: true })).toContain(message);
});

test.each([
  ['backend app|server a web1.test:80', 'does not resolve'],
  ['backend app|stick-table type ip size 1k|server a web1:80', 'peers'],
  ['backend t|stick-table type ip size 1k|backend app|stick on src table t|server a web1:80', 'peers'],
  ['backend app|stick-table type ip size 1k|stick on src|server a web1:80', 'socket script'],
  ['upstream app { hash $uri consistent; server 10.0.0.1; }', '10.0.0.1 becomes 10.0.0.1:80'],
])('warns about %j', async (lines, message) => {
  expect(await warnings(lines)).toContain(message);
});

test.each([
  'backend app|server a web1:80 sni req.hdr(host)',
  'backend app|server a web1:80 verifyhost shop.test|server b web2:80 verifyhost shop.test',
  'backend app|default-server verifyhost shop.test|server a web1:80',
  'listen app|log-format %[srv_name]|server a web1:80|backend b|http-send-name-header Host',
  'backend app|stick-table type ip size 1k peers local|server a web1:80',
  'upstream app { server web1 route=a; server web2 route=a; }',
  'upstream app { server web1 max_conns=9; server 10.9.9.9 route=x drain; }',
])('accepts %j without a warning', async (lines) => {
  expect(await warnings(lines)).toBe('');
});

test('warns if -set server replaces a weight', async () => {
  const chosen = new Map([['server', 'check']]);
  expect(await warnings('backend app|server a web1:80 weight 5', { chosen })).toContain('from 5 to 1');
});

test('does not refuse lines that are already adopted', async () => {
  const earlier = new Map(Object.entries({ adopted: 'app', port: '80', server: 'addr 10.1.0.1' }));
  const lines = 'backend app|# BEGIN reeve lb|server web1 10.0.0.1:80 addr 10.1.0.1|# END reeve lb';
  expect(await warnings(lines, { earlier })).toBe('');
});

test.each(['route=a', 'drain'])(
  'warns if a saved adoption has %s, until -set server replaces it',
  async (server) => {
    const earlier = new Map(Object.entries({ adopted: 'app', port: '80', server }));
    const lines = `upstream app {|# BEGIN reeve lb|server 10.0.0.1:80 ${server};|# END reeve lb|}`;
    expect(await warnings(lines, { earlier })).toContain(`every adopted server gets '${server}'`);
    expect(await warnings(lines, { earlier, chosen: new Map([['server', '']]) })).toBe('');
  },
);

test.each(['backup', 'disabled'])('does not adopt a line that inherits %s from defaults', async (option) => {
  await expect(warnings(`defaults|default-server ${option}|backend app|server a web1:80`)).rejects.toThrow(
    'no active server line',
  );
});

/** Repeats an adoption of empty markers, after an agent has started on the host of a static line. */
function takeOver(lines: string, force = false): Promise<string> {
  const earlier = new Map(Object.entries({ adopted: 'app', port: '80', resolved: '' }));
  return warnings(`backend app|# BEGIN reeve lb|# END reeve lb|${lines}`, {
    earlier,
    force,
    defaultOptions: 'check',
  });
}

test("takes over a static line that has the recipe's default options", async () => {
  expect(await takeOver('server a web1:80 check')).toBe('');
});

test.each([
  ['server a pool:80 check', 'from 10.0.0.9 to 10.0.0.1'],
  ['default-server weight 5|server a web1:80 check', 'from 5 to 1'],
  ['server a web1:80', "would change to 'check'"],
  ['server a web1:80 check addr 10.1.0.1', "would change to 'check'"],
  ['server a web1:80 check cookie a', 'lose its cookie'],
  ['http-send-name-header Host|server a web1:80 check', 'from a to web1'],
])('takes over %j only with -force', async (lines, message) => {
  await expect(takeOver(lines)).rejects.toThrow(message);
  expect(await takeOver(lines, true)).toContain(message);
});
