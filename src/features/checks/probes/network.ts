// Implements TCP checks. Also provides the name resolution and the timeout for both TCP and HTTP checks.

import { lookup } from 'node:dns';
import { connect, isIP, type LookupFunction, type TcpNetConnectOpts } from 'node:net';
import type { CheckResult } from '../../../api/checks.ts';
import { isWildcardIp } from '../../../base/address.ts';
import { readPort, splitHostPort } from '../../../base/host-port.ts';
import { codeOf, systemText } from '../../../system/errors.ts';
import { repeat, startTimeout } from '../../../system/timers.ts';
import type { Probed } from '../checks.ts';
import type { CheckSpec } from '../spec.ts';

export const OUTPUT_BYTES = 2_048;

const LOOPBACK = [
  { address: '127.0.0.1', family: 4 },
  { address: '::1', family: 6 },
] as const;

const resolveName = withLoopback(shared(lookup));

/** Passes if `host:port` accepts a connection. */
export function tcpProbe(
  { target, timeoutMs }: CheckSpec,
  until: AbortSignal,
  memberIp?: string,
): Promise<CheckResult> {
  const { host, port } = splitHostPort(target);
  return withTimeout(timeoutMs, until, (signal) => {
    const socket = connect(connectOptions(host, readPort(port), timeoutMs, memberIp));
    return new Promise<CheckResult>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
      socket.once('connect', () =>
        resolve({ verdict: 'passing', text: 'it accepts connections', output: '' }),
      );
      socket.on('error', reject);
    }).finally(() => socket.destroy());
  });
}

/**
 * Returns socket options that make Node.js try each IP address of `host` in turn. A wildcard address means `memberIp`.
 * The wildcard itself, which reaches loopback, is tried next, because a member behind NAT may not reach its own address.
 */
export function connectOptions(
  host: string,
  port: number,
  timeoutMs: number,
  memberIp?: string,
): TcpNetConnectOpts {
  const addresses = memberIp !== undefined && isWildcardIp(host) ? [memberIp, host] : undefined;
  return {
    host,
    port,
    lookup: resolveName,
    // Node.js calls `lookup` only for a name.
    ...(addresses && { host: 'localhost', lookup: resolveTo(addresses) }),
    autoSelectFamily: true,
    // Node.js abandons an address after this timeout. The default timeout, 250 ms, is too short for a distant server.
    autoSelectFamilyAttemptTimeout: Math.round(Math.min(Math.max(250, timeoutMs / 3), 2_000)),
  };
}

function resolveTo(addresses: readonly string[]): LookupFunction {
  const found = addresses.map((address) => ({ address, family: isIP(address) }));
  return (_host, _options, done) => queueMicrotask(() => done(null, found));
}

/** While a probe runs, the agent measures the delay of a timer with this interval. */
const HEARTBEAT_MS = 100;
/** A longer pause between two heartbeats is a stall of the agent. */
const MAX_HEARTBEAT_GAP_MS = 250;

type Probe = (signal: AbortSignal) => Promise<CheckResult>;

/**
 * Runs a probe with a timeout and turns errors into failing results. The probe must end when its signal aborts. After an
 * error during a stall of the agent, the probe is repeated once: the agent may not even have sent its request in time.
 */
export async function withTimeout(timeoutMs: number, until: AbortSignal, probe: Probe): Promise<Probed> {
  const ended = new AbortController();
  let beatAt = performance.now();
  let hasStalled = false;
  const beat = (): void => {
    hasStalled ||= performance.now() - beatAt > MAX_HEARTBEAT_GAP_MS;
    beatAt = performance.now();
  };
  repeat(beat, HEARTBEAT_MS, ended.signal);
  try {
    return await attempt(timeoutMs, until, probe).catch((error: unknown) => {
      beat();
      if (!hasStalled || until.aborted) throw error;
      return attempt(timeoutMs, until, probe);
    });
  } catch (error) {
    const isRefused = codeOf(error) === 'ECONNREFUSED';
    return { verdict: 'failing', text: systemText(error), output: '', ...(isRefused && { isRefused }) };
  } finally {
    ended.abort();
  }
}

async function attempt(timeoutMs: number, until: AbortSignal, probe: Probe): Promise<CheckResult> {
  const deadline = new AbortController();
  const stop = (): void => deadline.abort(new Error('cancelled because the agent is stopping'));
  const expire = (): void => deadline.abort(new Error(`no answer within ${timeoutMs / 1_000}s`));
  const cancelTimeout = startTimeout(expire, timeoutMs, true);
  until.addEventListener('abort', stop, { once: true });
  try {
    return await probe(deadline.signal);
  } finally {
    cancelTimeout();
    until.removeEventListener('abort', stop);
  }
}

/**
 * Adds both loopback addresses for `localhost` and its subdomains (RFC 6761, 6.3). Many hosts resolve `localhost` only
 * to 127.0.0.1, but a service may listen only on ::1.
 */
function withLoopback(ask: LookupFunction): LookupFunction {
  return (host, options, done) => {
    if (options.all !== true || !/(?:^|\.)localhost\.?$/i.test(host)) return ask(host, options, done);
    ask(host, options, (_error, found) => {
      const known = Array.isArray(found) ? found : [];
      done(null, [
        ...known,
        ...LOOPBACK.filter((loopback) => !known.some(({ address }) => address === loopback.address)),
      ]);
    });
  };
}

type Answer = Parameters<Parameters<LookupFunction>[2]>;

/**
 * Lets all callers that resolve the same name share one pending lookup. A lookup occupies a thread of the agent's
 * thread pool until the resolver gives up. The resolver may give up long after the check has timed out. Sharing the
 * lookup leaves threads free for other checks.
 */
export function shared(ask: LookupFunction): LookupFunction {
  const asked = new Map<string, Promise<Answer>>();
  return (host, options, done) => {
    const key = JSON.stringify([host, options]);
    let answer = asked.get(key);
    if (answer === undefined) {
      answer = new Promise((resolve) => {
        ask(host, options, (...found) => {
          asked.delete(key);
          resolve(found);
        });
      });
      asked.set(key, answer);
    }
    void answer.then((found) => done(...found));
  };
}
