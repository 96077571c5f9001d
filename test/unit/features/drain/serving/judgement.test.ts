import { expect, it } from 'vitest';
import type { ProbeResult } from '../../../../../src/feature-api/pools.ts';
import {
  type Evidence,
  judgementOf,
  requestFor,
} from '../../../../../src/features/drain/serving/judgement.ts';

const CHECKED = { hasApplicationCheck: true };

it.each<[ProbeResult['outcome'] | undefined, Partial<Evidence>, string]>([
  ['answered', {}, 'serving'],
  [undefined, {}, 'pending'],
  ['refused', { mustListen: true }, 'failing'],
  ['refused', {}, 'unknown'],
  ['silent', { mustListen: true }, 'unknown'],
  ['silent', { haproxy: 'up' }, 'serving'],
  ['silent', { isProven: true }, 'failing'],
  ['error', {}, 'unknown'],
  ['error', { haproxy: 'up' }, 'unknown'],
  ['error', { haproxy: 'up', ...CHECKED }, 'serving'],
  ['error', { haproxy: 'up', ...CHECKED, isProven: true }, 'failing'],
  ['garbled', {}, 'serving'],
  ['garbled', { isProven: true }, 'failing'],
  ['answered', { haproxy: 'down', ...CHECKED }, 'standby'],
  ['answered', { haproxy: 'down', ...CHECKED, isRejectionFault: true }, 'failing'],
  [undefined, { haproxy: 'down' }, 'failing'],
  [undefined, { haproxy: 'down', ...CHECKED }, 'pending'],
  ['silent', { haproxy: 'down', ...CHECKED }, 'unknown'],
  ['answered', { haproxy: 'rising' }, 'starting'],
  ['answered', { haproxy: 'unchecked' }, 'serving'],
  ['answered', { haproxy: 'unchecked', ...CHECKED }, 'starting'],
])('judges the outcome %s with %j as %s', (outcome, more, state) => {
  const evidence = {
    isProven: false,
    mustListen: false,
    hasApplicationCheck: false,
    isRejectionFault: false,
  };
  const probe = outcome && { outcome, text: '' };
  expect(judgementOf({ ...evidence, haproxy: undefined, probe, ...more }).state).toBe(state);
});

it.each([
  ['http', 8000, '/health'],
  ['tcp', 8000, '/health'],
  ['http', 80, '/health'],
  ['tcp', 80, undefined],
  ['unknown', 80, undefined],
  ['wrapped', 8000, undefined],
] as const)(
  'in a pool with %s on port %i, a check of port 8000 gives the request %s',
  (protocol, port, path) => {
    const http = { path: '/health', host: 'app', isTls: false, timeoutMs: 1 };
    expect(requestFor({ protocol }, { port }, [{ port: 22 }, { port: 8000, http }])?.path).toBe(path);
  },
);
