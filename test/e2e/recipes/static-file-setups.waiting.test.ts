import { it } from 'vitest';
import { needs } from '../../support/machine.ts';
import { compareWithStaticFile } from '../../support/static-file/compare.ts';

it(
  'the Caddy, nginx and DNS setups are no worse than static files if the agent stops or a request is aborted',
  {
    timeout: 240_000,
    ...needs({ program: 'haproxy' }, { program: 'nginx' }, { program: 'caddy' }, '127.0.0.0/8', '/proc'),
  },
  () =>
    compareWithStaticFile({
      net: '127.113.173',
      backends: [],
      setups: ['caddy', 'nginx', 'haproxy-dns', 'nginx-dns'],
      faults: ['agent stop', 'abort'],
      // HAProxy's resolver holds a failure for 30 seconds by default.
      agentOutageMs: 35_000,
    }),
);
