import { runIsolated } from '../isolated.ts';

/** Run as root: npm run bench -- repair [--nodes 24 --rounds 6 --clusters reeve,mixed,serf] */
runIsolated(new URL('./repair-measure.ts', import.meta.url));
