import { runIsolated } from '../isolated.ts';

/**
 * The time to run `true` on every host, from the start of the command to its exit, compared with `consul exec` and with
 * Ansible over SSH. All programs run in a network namespace that has only a loopback interface.
 * Run: npm run bench -- jobs [--nodes 24 --trials 7]
 * With --event, which `npm run bench -- event-wait` passes, a handler and `event -wait` replace the job.
 */

runIsolated(new URL('measure.ts', import.meta.url));
