import { closeSync, openSync } from 'node:fs';
import { codeOf } from '../errors.ts';

/** A spawn needs a socket pair for each of three streams, and a pipe on which the child reports a failed exec. */
const SPAWN_DESCRIPTORS = 8;

/**
 * Throws if too few descriptors are free to spawn with `'pipe'` or `'ipc'`. If Node.js runs out of them halfway, it
 * never closes the sockets that it has created, so every failed run would worsen the shortage.
 */
export function requireSpawnDescriptors(): void {
  const opened: number[] = [];
  try {
    while (opened.length < SPAWN_DESCRIPTORS) opened.push(openSync('/dev/null', 'r'));
  } catch (cause) {
    if (codeOf(cause) !== 'EMFILE') return;
    const message =
      'too many open files (EMFILE), so the program was not started; raise LimitNOFILE or ulimit -n';
    throw Object.assign(new Error(message, { cause }), { code: 'EMFILE' });
  } finally {
    for (const fd of opened) closeSync(fd);
  }
}
