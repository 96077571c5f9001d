import { it } from 'vitest';
import { needs } from '../../support/machine.ts';
import { compareWithStaticFile } from '../../support/static-file/compare.ts';

it(
  'a sample of adopted backends is no worse than their static files',
  { timeout: 240_000, ...needs({ program: 'haproxy' }, { program: 'perl' }, '127.0.0.0/8', '/proc') },
  () =>
    compareWithStaticFile({
      net: '127.113.171',
      backends: ['plain', 'httpchk', 'database'],
      setups: [],
      faults: ['drain', 'power loss'],
    }),
);
