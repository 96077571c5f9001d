import { describe, expect, it } from 'vitest';
import {
  defaultsOf,
  haproxyBackends,
  haproxySections,
} from '../../../../../src/features/render/adopted/haproxy.ts';
import { nginxUpstreams } from '../../../../../src/features/render/adopted/nginx.ts';
import { optionSet, quoted, refusal } from '../../../../../src/features/render/adopted/section.ts';

const REGULAR = { isBackup: false, isReserve: false };
const BACKUP = { isBackup: true, isReserve: true };
const DISABLED = { isBackup: false, isReserve: true };

describe('the HAProxy reader', () => {
  it.each([
    [
      'server a "Web.Example.:81" check # backup',
      { name: 'a', host: 'web.example', port: '81', options: ['check'], ...REGULAR },
    ],
    ['server a ipv6@[::1]:81', { host: '::1', port: '81' }],
    ['server a tcp@web:81', { host: 'web' }],
    ['server a tcp4@web:81', { host: 'web' }],
    ['server a web:+81', { port: undefined }],
    ['server a web:81-90', { port: undefined }],
    ['server a web', { host: 'web', port: undefined }],
    ['server a web id 7 check weight 5 cookie c', { id: '7', weight: '5', cookie: 'c', options: ['check'] }],
    ['server-template a 3 web:81', { host: '', port: undefined }],
    ['server a web backup', BACKUP],
    ['server a web backup disabled', DISABLED],
    ['default-server disabled\nserver a web', DISABLED],
    ['default-server backup disabled\nserver a web no-backup enabled', REGULAR],
    ['description backup\nserver a web', REGULAR],
  ])('reads the server in %j', (lines, server) => {
    expect(haproxyBackends(`backend app\n${lines}`)[0].servers).toMatchObject([server]);
  });

  it.each([
    ['defaults|default-server backup|backend app|SERVER', true],
    ['defaults|default-server backup|defaults|backend app|SERVER', false],
    ['backend app|SERVER|defaults|default-server backup', false],
    ['backend other|default-server backup|backend app|SERVER', false],
    ['defaults x|default-server backup|defaults y|backend app from x|SERVER', true],
    ['defaults x|default-server backup|defaults y from x|backend app|SERVER', true],
    ['defaults x|default-server backup|defaults from x|backend app|SERVER', true],
    ['defaults x from x|default-server backup|backend app|SERVER', true],
  ])('in "%s", inherits the backup option: %s', (lines, isBackup) => {
    const text = lines.replace('SERVER', 'server a web').replaceAll('|', '\n');
    expect(haproxyBackends(text).at(-1)?.servers).toMatchObject([{ isBackup }]);
  });

  it('finds the defaults of a backend that follows another section', () => {
    const sections = haproxySections('defaults\nmode http\nfrontend db\nmode tcp\nbackend app');
    expect(defaultsOf(sections, sections[2])).toMatchObject([{ words: ['mode', 'http'] }]);
  });

  it('locates backends and servers, and skips other sections and lines before the first section', () => {
    const [first, last] = ['listen a\n  server a web # old\n \n', 'backend b\n'];
    const text = `.notice start\n${first}peers p\n  server p peer\n${last}`;
    const parts = haproxyBackends(text).flatMap((section) => [section, ...section.body]);
    expect(parts.map(({ at, end }) => text.slice(at, end))).toEqual([first, 'server a web', last]);
  });
});

describe('the nginx reader', () => {
  it.each([
    ['web', { host: 'web', port: '80', weight: undefined, ...REGULAR }],
    ['[::1]', { host: '::1', port: '80' }],
    ['"web:81" weight=2 resolve weight=3 max_fails=1', { port: '81', weight: '3', options: ['max_fails=1'] }],
    ['web service=http resolve', { port: undefined }],
    ['unix:/run/app1', { port: undefined }],
    ['unix:1.sock', { port: undefined }],
    ['web:$\x7bPORT}', { host: 'web', port: undefined }],
    ['web backup', BACKUP],
    ['web backup down', DISABLED],
    ['web down', DISABLED],
  ])('reads "server %s"', (words, server) => {
    expect(nginxUpstreams(`upstream app { keepalive 2; server ${words}; }`)[0].servers).toMatchObject([
      server,
    ]);
  });

  it('locates upstreams and servers, and skips comments and other blocks', () => {
    const upstream = 'upstream app { # server old; }\n server\n web; ';
    const text = `user www; http { ${upstream}} server { listen 80; } }`;
    const parts = nginxUpstreams(text).flatMap((section) => [section, ...section.body]);
    expect(parts.map(({ at, end }) => text.slice(at, end))).toEqual([upstream, 'server\n web;']);
  });
});

it('compares options regardless of their order and spacing, but keeps each value with its keyword', () => {
  expect(optionSet(' rise 2  fall 3 check ')).toBe(optionSet('check fall 3 rise 2'));
  expect(optionSet('rise 2 fall 3')).not.toBe(optionSet('rise 3 fall 2'));
});

it('quotes a directive as UTF-8', () => {
  expect(quoted({ at: 0, end: 0, words: ['backend', 'caf\xc3\xa9'] })).toBe("'backend café'");
});

it('includes the problem and the fix in a refusal', () => {
  expect(refusal('PROBLEM', 'FIX').message).toMatch(/PROBLEM.*FIX/);
});
