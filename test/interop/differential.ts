import { expect } from 'vitest';
import { type Daemon, startReeve, startSerf } from '../support/agents.ts';
import { HANDSHAKE, type Heard, RawRpc } from './raw-rpc.ts';

/** The same input to a real agent and to ours, each alone on loopback addresses of its own, and their answers compared. */

/** A real agent and ours of the same name and settings. */
export interface Twins {
  readonly real: Daemon;
  readonly ours: Daemon;
}

/** Starts both, at `.1` of two networks such as `127.98.1.`. */
export async function startTwins(
  networks: readonly [string, string],
  args: readonly string[],
): Promise<Twins> {
  const [real, ours] = await Promise.all([
    startSerf({ name: 'node-a', ip: `${networks[0]}1`, args }),
    // With the default hold, a short stall would deliver the first event of a burst alone.
    startReeve({
      name: 'node-a',
      ip: `${networks[1]}1`,
      args: [...args, `-config-file=${import.meta.dirname}/serf-coalescing.json`],
    }),
  ]);
  return { real, ours };
}

/** Kills both and waits until their addresses are free. */
export async function killTwins({ real, ours }: Twins): Promise<void> {
  for (const daemon of [real, ours]) daemon.kill('SIGKILL');
  await Promise.all([real.gone, ours.gone]);
}

/** Runs the same script against both and expects the same outcome, whatever network they live in. */
export async function expectSame(twins: Twins, script: (ip: string) => Promise<unknown>): Promise<unknown> {
  const [real, ours] = await Promise.all(
    [twins.real, twins.ours].map(async ({ ip }) => withoutNetwork(await script(ip), ip)),
  );
  expect(ours).toEqual(real);
  return real;
}

/** A connection that has had its handshake. */
export async function connected(ip: string): Promise<RawRpc> {
  const client = await RawRpc.open(ip);
  client.send(HANDSHAKE);
  await client.fenced();
  return client;
}

let lastDispatch: Promise<unknown> = Promise.resolve();

/**
 * Runs `dispatch` after all earlier dispatches have finished. Serf can give two simultaneous queries the same Lamport
 * time, and then drops the replies to one of them.
 */
export function dispatchInTurn<T>(dispatch: () => Promise<T>): Promise<T> {
  const result = lastDispatch.then(dispatch);
  lastDispatch = result.catch(() => undefined);
  return result;
}

/** Sends a query request on an idle connection, and waits until the agent has started or refused the query. */
export function sendQuery(client: RawRpc, bytes: Uint8Array): Promise<true> {
  return dispatchInTurn(() => {
    client.send(bytes);
    return client.received((heard) => heard.length > 0);
  });
}

type Script = (ip: string) => Promise<Heard[][]>;

/** Sends each request on one connection, waits for its answers, and returns them all. */
export function conversation(...requests: readonly Uint8Array[]): Script {
  return async (ip) => answersTo(requests, await connected(ip));
}

/** The same for a connection without a handshake. */
export function stranger(...requests: readonly Uint8Array[]): Script {
  return async (ip) => answersTo(requests, await RawRpc.open(ip));
}

async function answersTo(requests: readonly Uint8Array[], client: RawRpc): Promise<Heard[][]> {
  const heard: Heard[][] = [];
  for (const bytes of requests) heard.push(await client.fenced(bytes));
  client.close();
  return heard;
}

/** Addresses of the agent's own network, as text and as bytes, made the same for both. */
export function withoutNetwork(outcome: unknown, ip: string): unknown {
  const network = ip.slice(0, ip.lastIndexOf('.') + 1);
  const bytes = network
    .split('.')
    .slice(0, 3)
    .map((part) => Number(part).toString(16).padStart(2, '0'))
    .join('');
  return JSON.parse(JSON.stringify(outcome).replaceAll(network, 'NET.').replaceAll(bytes, 'NET'));
}
