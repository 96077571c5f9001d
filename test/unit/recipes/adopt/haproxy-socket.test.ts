import { expect, test } from 'vitest';
import { recipeDirectory } from '../../../../src/cli/entry.ts';
import { planSocket, type SocketRequest } from '../../../../src/recipes/adopt/haproxy-socket.ts';
import { findRecipe } from '../../../../src/recipes/find.ts';
import { optionValues } from '../../../../src/recipes/options.ts';
import { withNoteTexts } from '../../../support/notes.ts';

const SOCKET = 'global|stats socket /run/s level admin';
const HTTP = `${SOCKET}|backend app|option httpchk`;

/** Plans for a file whose lines are separated by `|`. */
const plan = (lines: string, more: Partial<SocketRequest> = {}) =>
  withNoteTexts(
    planSocket({
      text: `${lines.replaceAll('|', '\n')}\n`,
      backend: 'app',
      server: 'check',
      script: '/etc/reeve/lb.sh',
      reload: 'systemctl reload haproxy',
      mayWrap: true,
      hasClient: true,
      reloaders: [],
      scripted: [],
      ...more,
    }),
  );

test.each([
  'backend app|option httpchk|cookie S insert',
  'defaults|option pgsql-check|listen app',
  'backend app|mode http|default-server port 8008',
  'backend app|default-server slowstart 1m',
  'backend app|default-server healthcheck web',
  'backend app|default-server init-state down',
  'backend app|mode http|stick-table type ip size 1k|default-server on-marked-down shutdown-sessions',
])('uses the socket for %j', (lines) => {
  expect(plan(`${SOCKET}|${lines}`)).toEqual({
    wraps: true,
    notes: [expect.stringMatching(/^Servers leave/)],
  });
});

test.each([
  [`${SOCKET}|backend app|option log-health-checks`, 'check'],
  ['backend app|cookie S insert', 'check'],
  [`${HTTP}|default-server check`, 'no-check'],
])('neither uses the socket nor warns for %j with %j', (lines, server) => {
  expect(plan(lines, { server, reloaders: ['other'] })).toEqual({ wraps: false, notes: [] });
});

test.each<[string, Partial<SocketRequest>, RegExp]>([
  ['backend app|option httpchk', {}, /add 'stats socket \/run\/haproxy\.sock /],
  [HTTP.replace('admin', 'user'), {}, /add 'stats socket/],
  [HTTP, { hasClient: false }, /install socat/],
  [`global|nbproc 2|${HTTP}`, {}, /remove 'nbproc'/],
  [`${HTTP}|load-server-state-from-file global`, {}, /returning servers as up.*from-file none/],
  [HTTP, { server: 'check agent-check' }, /replace 'agent-check'/],
  [`${HTTP}|stick on src`, { server: 'check on-marked-down shutdown-sessions' }, /can hang.*stickiness/],
])('warns for %j with %j, and names the fix', (lines, more, fix) => {
  expect(plan(lines, more)).toEqual({ wraps: false, notes: [expect.stringMatching(fix)] });
});

test.each([
  'mode http|option httpchk GET /primary',
  'tcp-check expect string role:master',
  'default-server port 8008',
  'default-server on-marked-down shutdown-sessions',
])('uses the socket for %j, and warns of a fast promotion', (lines) => {
  const { wraps, notes } = plan(`${SOCKET}|backend app|${lines}`);
  expect([wraps, notes[1]]).toEqual([true, expect.stringMatching(/^Warning.*bridge a promotion/)]);
});

test('keeps an earlier reload command, and advises one that ends the warning', () => {
  const { wraps, notes } = plan(HTTP, { mayWrap: false });
  expect(wraps).toBe(false);
  const reload = /^Warning.*-set reload='(.+?)'/.exec(notes[0]!)![1]!;
  const choice = { values: new Map([['reload', reload]]), tags: undefined };
  expect(optionValues(findRecipe(recipeDirectory(), 'haproxy'), choice).get('reload')).toBe(reload);
  expect(plan(HTTP, { mayWrap: false, reload })).toEqual({ ...plan(HTTP), wraps: false });
});

test.each([
  ['backend app|cookie S insert|option persist', true],
  ['defaults|option persist|backend app|stick on src', true],
  ['defaults|option persist|backend app|cookie S insert|no option persist', false],
  ['defaults|option persist|defaults|backend app|cookie S insert', false],
  ['backend app|option persist', false],
])('for %j, says that servers leave by a reload: %s', (lines, reloads) => {
  expect(plan(`${SOCKET}|${lines}|option httpchk`)).toEqual({
    wraps: true,
    notes: [expect.stringMatching(reloads ? /by a reload.*'option persist'/ : /leave and return through/)],
  });
});

test.each<[string, Partial<SocketRequest>, RegExp]>([
  ['', { mayWrap: false }, /repeat this command/],
  ['|load-server-state-from-file global', {}, /from-file none/],
])(
  'warns if a plain backend with %j and %j cannot use the script that another recipe uses',
  (lines, more, fix) => {
    const { wraps, notes } = plan(`${SOCKET}|backend app${lines}`, { scripted: ['api'], ...more });
    expect(wraps).toBe(false);
    expect(notes[0]).toMatch(/^Warning.*also affects the servers of the recipe 'api'/);
    expect(notes[0]).toMatch(fix);
  },
);

test('gives the option for another recipe that reloads the same HAProxy', () => {
  expect(plan(HTTP, { reloaders: ['tls'] }).notes[1]).toContain("-set reload='/etc/reeve/tls.sh BACKEND");
});

test.each([
  ['', 'check inter 30s', true],
  ['|default-server inter 5m', 'check', true],
  ['', 'check inter 10000', true],
  ['', 'check inter 9999ms', false],
  ['|default-server inter 5m', 'check inter 2s', false],
  ['|default-server inter 5m', 'no-check', false],
])('with %j and %j, the warning about a long check interval is %s', (lines, server, warns) => {
  const { notes } = plan(HTTP + lines, { server, scripted: ['other'] });
  expect(notes.some((note) => note.includes("Keep 'inter' below 10 s"))).toBe(warns);
});

test('warns of a long interval in a plain backend only if the operator has chosen the script', () => {
  const notesWith = (reload) => plan(`${SOCKET}|backend app`, { server: 'check inter 30s', reload }).notes;
  expect(notesWith('/etc/reeve/lb.sh app true')).toEqual([expect.stringContaining("'inter'")]);
  expect(notesWith('true')).toEqual([]);
});
