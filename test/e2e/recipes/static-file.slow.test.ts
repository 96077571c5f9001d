import { it } from 'vitest';
import { needs } from '../../support/machine.ts';
import { BACKENDS, type BackendName } from '../../support/static-file/backends.ts';
import { compareWithStaticFile } from '../../support/static-file/compare.ts';
import { FAULTS, type FaultName } from '../../support/static-file/faults.ts';
import { SETUPS, type SetupName } from '../../support/static-file/setups.ts';

const OPTIONS = {
  timeout: 900_000,
  ...needs(
    { program: 'haproxy' },
    { program: 'nginx' },
    { program: 'caddy' },
    { program: 'perl' },
    '127.0.0.0/8',
    '/proc',
  ),
};

it(
  "in every fault, each shipped setup is no worse than its static file, or 'recipe add' or the manual has warned of it",
  OPTIONS,
  () =>
    compareWithStaticFile({
      net: '127.113.172',
      backends: Object.keys(BACKENDS) as BackendName[],
      setups: Object.keys(SETUPS) as SetupName[],
      faults: Object.keys(FAULTS) as FaultName[],
    }),
);

it('the HAProxy, nginx and Caddy recipes are no worse than static files for POSTs', OPTIONS, () =>
  compareWithStaticFile({
    net: '127.113.175',
    method: 'POST',
    backends: ['plain'],
    setups: ['caddy', 'caddy-checked', 'nginx'],
    faults: ['application crash', 'power loss', 'rolling deploy'],
  }),
);
