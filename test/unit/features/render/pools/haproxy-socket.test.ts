import { expect, it } from 'vitest';
import {
  haproxyStatesIn,
  readHaproxyStates,
} from '../../../../../src/features/render/pools/haproxy-socket.ts';

const line = ({ operation = 2, admin = 0, weight = 1, result = 3, check = 6 }): string =>
  `3 app 1 web2 10.0.0.2 ${operation} ${admin} ${weight} 1 10 6 ${result} 4 ${check} 0 0 0 - 80 - 0 0 - - 0\n`;

it.each([
  [{}, 'up'],
  [{ result: 2 }, 'up'],
  [{ result: 0, check: 0 }, 'up'],
  [{ admin: 4 }, 'up'],
  [{ result: 0 }, 'unchecked'],
  [{ operation: 0 }, 'rising'],
  [{ operation: 3, result: 0 }, 'rising'],
  [{ operation: 0, result: 2 }, 'down'],
  [{ admin: 1 }, 'off'],
  [{ admin: 8 }, 'off'],
  [{ weight: 0 }, 'off'],
  [{ result: 4 }, 'off'],
])('reads a server with %j as %s', (columns, state) => {
  expect([...haproxyStatesIn(`1\n# be_id be_name\n${line(columns)}\n`)]).toEqual([['10.0.0.2:80', state]]);
});

it('prefers the enabled one of two servers with one address', () => {
  expect(haproxyStatesIn(line({}) + line({ admin: 1 })).get('10.0.0.2:80')).toBe('up');
});

it('has no states if the socket is missing', async () => {
  expect((await readHaproxyStates('/nonexistent/haproxy.sock', 'app')).size).toBe(0);
});
