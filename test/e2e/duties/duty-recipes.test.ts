import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { reeveCommand, spawnReeve, stopAll } from '../../support/agents.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** The address recipe without a lease, on hosts in separate network namespaces. */

const HOSTS = ['db1', 'db2', 'db3'] as const;
const SHARED = '10.99.0.1';
const missing = NO_NAMESPACES;

if (missing !== undefined) console.warn(`Skipped: what follows a duty, for ${missing}`);

describe.skipIf(missing !== undefined)('duty recipes', () => {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-duty-'));
  let network: HostNetwork;

  const on = (host: string, ...words: string[]): string => {
    const [program = '', ...args] = [...network.enter(host), ...words];
    return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  };
  const agent = (host: string, ...words: string[]): string =>
    on(host, ...reeveCommand(), ...words, `-rpc-addr=unix:${folder}/${host}.sock`);

  beforeAll(async () => {
    network = await namespaceNetwork(HOSTS);
    for (const host of HOSTS) {
      const at = join(folder, host);
      mkdirSync(join(at, 'conf'), { recursive: true });
      const vip = ['address', '-name=vip', `-config-dir=${at}/conf`, '-set', `address=${SHARED}/32`];
      on(host, ...reeveCommand(), 'recipe', 'add', ...vip, '-set', 'grace=2s');
      const flags = [
        `-node=${host}`,
        `-bind=${network.address(host)}`,
        // Ownership travels in tags, and the local profile's two transmissions miss a member by chance.
        '-profile=lan',
        `-config-dir=${at}/conf`,
      ];
      const more = [`-rpc-socket=${folder}/${host}.sock`, '-retry-interval=1s'];
      const words = ['run', ...flags, ...more, `-retry-join=${network.address('db1')}`];
      spawnReeve(words, { within: network.enter(host) });
    }
  }, 120_000);

  afterAll(async () => {
    await stopAll();
    network?.close();
    removeFolder(folder);
  });

  const hasAddress = (host: string): boolean => on(host, 'ip', 'address', 'show').includes(`inet ${SHARED}/`);
  const holders = (): string[] => HOSTS.filter(hasAddress);

  it('a virtual IP is on one host, never on two', async () => {
    const { first, next } = await until('one host with the address, and a standby that has joined', () => {
      const [holder, ...others] = holders();
      if (holder === undefined || others.length > 0) return false;
      const standby = HOSTS.find((host) => host !== holder) ?? '';
      const hasJoined =
        agent(standby, 'duty').includes(`${holder} owned it last`) &&
        new RegExp(`also offered by .*${standby}`).test(agent(holder, 'duty'));
      return hasJoined && { first: holder, next: standby };
    });
    agent(first, 'duty', 'move', 'vip', next);
    // The new holder is read first. In the other order, a move between the two reads would look like an overlap.
    await until('the address to move', () => hasAddress(next));
    expect(holders()).toEqual([next]);
  });
});
