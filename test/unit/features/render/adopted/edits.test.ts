import { expect, it } from 'vitest';
import { editsIn } from '../../../../../src/features/render/adopted/edits.ts';

const SERVERS = [
  { name: 'a', node: 'a', address: '10.0.0.1' },
  { name: 'b', node: 'b', address: '10.0.0.2', port: '81', weight: '5' },
];
const NGINX = { upstream: 'app', server: '' };

function edits(inside: string, vars = {}, own: string[] = []) {
  return editsIn(
    inside,
    new Set(own),
    SERVERS,
    new Map(Object.entries({ port: '80', server: 'check', ...vars })),
  );
}

it.each([
  ['server a 10.0.0.1:80 check   # a comment\n\n', {}],
  ['server a 10.0.0.1:80 check cookie a', { cookie: 'yes' }],
  ['server b 10.0.0.2:81 check weight 5', {}],
  ['server departed 10.0.0.9:81 check weight 5', {}],
  ['# No member is in service', {}],
  ['server 127.0.0.1:9 down;', NGINX],
])('finds no edit in %j', (inside, vars) => {
  expect(edits(inside, vars)).toEqual([]);
});

it('finds no edit in a line that reeve wrote with earlier options', () => {
  const line = 'server a 10.0.0.1:90';
  expect(edits(line, {}, [line])).toEqual([]);
});

it.each([
  ['server a 10.0.0.1:81 check', /-set port=81/, {}],
  ['server departed 10.0.0.9:90 check', /-set port=90/, {}],
  ['server b 10.0.0.2:80 check weight 5', /port .* tags of b/, {}],
  ['server b 10.0.0.2:81 check weight 6', /weight .* tags of b/, {}],
  ['server a 10.0.0.1:80 check weight 5', /-set server='check weight 5'/, {}],
  ['server departed 10.0.0.9:80 check weight 7', /-set server='check weight 7'/, {}],
  ['server a 10.0.0.1:80 check cookie a', /-set server/, {}],
  ['server 10.0.0.1:80 weight=5;', /-set server='?weight=5/, NGINX],
  ['server-template s 3 app.test:80', /outside the markers/, {}],
])('suggests a fix for %j that matches %s', (inside, fix, vars) => {
  expect(edits(inside, vars)).toMatchObject([{ fix: expect.stringMatching(fix) }]);
});

it('finds rules and comments below a server line', () => {
  const found = edits('server a 10.0.0.1:80 check\n  # note\n  option httpchk\n');
  expect(found.map(({ text }) => text)).toEqual(['# note', 'option httpchk']);
});
