import { runIsolated } from '../isolated.ts';

/**
 * The throughput of the Consul API and the latency of its blocking queries, compared with Consul. All programs run in a
 * network namespace that has only a loopback interface. Run: npm run bench -- consul [--nodes 24 --trials 5]
 */

runIsolated(new URL('measure.ts', import.meta.url));
