import { runIsolated } from '../isolated.ts';

/** Run as root: npm run bench -- queries [--count 100] */
runIsolated(new URL('./query-loss-measure.ts', import.meta.url));
