import type { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import {
  ConnectionLimiter,
  type CountedClient,
  surplus,
} from '../../../../src/system/clients/connection-limit.ts';

/** `a1`: a client of user `a`, idle since 1; `a`: a busy one; in capitals it is root's or the agent's. */
function client(text: string): CountedClient & { readonly text: string } {
  const owner = text.charAt(0);
  const idleSince = text.length > 1 ? Number(text.slice(1)) : undefined;
  return { text, owner, isTrusted: owner !== owner.toLowerCase(), idleSince };
}

describe('over the connection limit, eviction picks', () => {
  it.each([
    ['none while there is room', 'a1 b2', 2, ''],
    ['whoever was idle for longest, of one user', 'a3 a1 a2', 2, 'a1'],
    ['the last to come, when all are busy', 'a a a', 2, 'a'],
    ['those of the user who has most, though others are idle for longer', 'b1 a5 a4 a6', 3, 'a4'],
    ['those of the user who has most, though they are busy', 'b1 a a a', 3, 'a'],
    ['strangers before root and the agent, however many these hold', 'R1 R2 R3 a', 3, 'a'],
    ['root only among its own', 'R3 R1 R2', 2, 'R1'],
    ['as many as there are too many, shared out', 'a1 a2 a3 a4 b5 b6', 3, 'a1 a2 a3'],
  ])('%s', (_what, clients, limit, gone) => {
    const chosen = surplus(clients.split(' ').map(client), limit);
    expect(chosen.map(({ text }) => text).join(' ')).toBe(gone);
  });

  it('only the newest client, if the user with the most connections is busy', () => {
    const clients = ['a', 'a', 'a', 'b1'].map(client);
    expect(surplus(clients, 3)).toEqual([clients[2]]);
    expect(surplus(clients, 3)[0]).toBe(clients[2]);
  });
});

it('finds a slow client among thousands without visiting all of them for each request', () => {
  let [visits, drops] = [0, 0];
  const limiter = new ConnectionLimiter(4_096, () => void drops++, 1_000);
  for (let i = 0; i < 4_096; i++) {
    const socket = {
      get writableLength() {
        visits += 1;
        return i === 0 ? 2_000 : 0;
      },
    } as Socket;
    limiter.add({ socket, user: async () => 0, idleSince: undefined });
  }
  for (let request = 0; request < 160; request++) limiter.dropSlowClients();
  expect(drops).toBe(1);
  expect(visits).toBeLessThan(160 * 400);
});
