import { it } from 'vitest';
import { needs } from '../support/machine.ts';
import { BACKENDS, type BackendName } from '../support/static-file/backends.ts';
import { compareWithStaticFile } from '../support/static-file/compare.ts';
import { FAULTS, type FaultName } from '../support/static-file/faults.ts';

it(
  "in every fault, each adopted backend is no worse than its static file, or 'recipe add' has warned of it",
  { timeout: 600_000, ...needs({ program: 'haproxy' }, { program: 'perl' }, '127.0.0.0/8', '/proc') },
  () =>
    compareWithStaticFile(
      '127.113.172',
      Object.keys(BACKENDS) as BackendName[],
      Object.keys(FAULTS) as FaultName[],
    ),
);
