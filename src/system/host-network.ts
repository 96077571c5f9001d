import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { tryOr } from '../base/try-or.ts';

/** What a drain reads from the operating system. The simulator replaces it. */
export interface HostNetwork {
  /** Returns the addresses at which another host may reach this one. */
  addresses(): readonly string[];
  /** Returns the TCP ports on which this host accepts connections. */
  listeningPorts(): Promise<readonly number[]>;
}

/** A listening socket in /proc/net/tcp: `0: 00000000:1F90 00000000:0000 0A`. The group is the port. */
const LISTENER = /^\s*\d+: \w+:(\w{4}) \w+:0000 0A /gm;

export const SYSTEM_NETWORK: HostNetwork = {
  addresses: () =>
    Object.values(tryOr(networkInterfaces, {}))
      .flatMap((list = []) => list.filter(({ internal, scopeid }) => !internal && !scopeid))
      .map(({ address }) => address),

  async listeningPorts() {
    const tables = ['tcp', 'tcp6'].map((name) => readFile(`/proc/net/${name}`, 'latin1').catch(() => ''));
    const listeners = [...(await Promise.all(tables)).join('').matchAll(LISTENER)];
    return listeners.map(([, port = '']) => Number.parseInt(port, 16));
  },
};
