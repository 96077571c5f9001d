import type { AddressInfo, Server } from 'node:net';
import { onTestFinished } from 'vitest';
import type { CheckResult } from '../../../../src/api/checks.ts';
import { type HttpSpec, httpProbe } from '../../../../src/features/checks/probes/http.ts';
import { TrustStore } from '../../../../src/features/checks/probes/trust-store.ts';
import { skipWithout } from '../../../support/machine.ts';

/** Listens on a free loopback port until the test ends, and returns the port. */
export async function listen(server: Server, host = '127.0.0.1'): Promise<number> {
  if (host === '::1') skipWithout('IPv6');
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  return (server.address() as AddressInfo).port;
}

export function probe(
  url: string,
  more: Partial<HttpSpec> = {},
  trust = new TrustStore({}),
  until = new AbortController().signal,
): Promise<CheckResult> {
  const spec: HttpSpec = {
    url,
    timeoutMs: 20_000,
    warning: undefined,
    method: 'GET',
    headers: new Map(),
    followRedirects: true,
    caFile: undefined,
    tlsServerName: undefined,
    tlsSkipVerify: false,
    ...more,
  };
  return httpProbe(spec, trust, until);
}
