import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, isIPv6 } from 'node:net';

const MAX_ATTEMPTS = 20;

async function isFree(host: string, port: number): Promise<boolean> {
  await using udp = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  const tcp = createServer();
  try {
    await once(udp.bind(port, host), 'listening');
    await once(tcp.listen(port, host), 'listening');
    return true;
  } catch {
    return false;
  } finally {
    await new Promise((resolve) => tcp.close(resolve));
  }
}

/** Returns the first port from `first` upwards that is free for both UDP and TCP, or undefined if none is found. */
export async function freePort(host: string, first: number): Promise<number | undefined> {
  for (let port = first; port < Math.min(first + MAX_ATTEMPTS, 65_536); port += 1) {
    if (await isFree(host, port)) return port;
  }
  return undefined;
}
