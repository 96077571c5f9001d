import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
} from 'node:fs';
import { tryOr } from '../base/try-or.ts';

const OWN_INPUT = '/proc/self/fd/0';
/** With a pseudo-terminal, each call of sudo is two processes. */
const MAX_SUDO_PROCESSES = 8;
/** `4711 (sudo) S 4700`, which starts /proc/PID/stat of a sudo process. The group is the parent's PID. */
const SUDO_STAT = /^\d+ \(sudo(?:-rs|\.ws)?\) \S (\d+)/;

/**
 * True if standard input has data that is meant for this process alone. Never blocks. Call it only if the input is not
 * needed, because it consumes a byte of such a pipe. False if that cannot be determined, as under sshd.
 */
export function hasPipedInput(): boolean {
  return tryOr(() => {
    const input = readlinkSync(OWN_INPUT);
    // A named pipe is never read, because any process may open it later.
    if (input.startsWith('pipe:')) return !isShared(input) && readsByte();
    const stat = fstatSync(0);
    return stat.isFile() && stat.size > 0 && !isShared(input);
  }, false);
}

/**
 * True if the parent has the input open, as a shell that reads its script from it does, or if it is the standard input
 * of any other process. A shell closes its own ends of a pipeline. sudo only passes its input on, so its caller counts as
 * the parent.
 */
function isShared(input: string): boolean {
  const isInput = (path: string): boolean => tryOr(() => readlinkSync(path), '') === input;
  const own = [process.pid];
  let caller = process.ppid;
  while (own.length <= MAX_SUDO_PROCESSES) {
    const next = SUDO_STAT.exec(readFileSync(`/proc/${caller}/stat`, 'utf8'))?.[1];
    if (next === undefined) break;
    own.push(caller);
    caller = Number(next);
  }
  // A sudo that logs its input relays it through another pipe, which hides who else reads the original.
  if (!isInput(`/proc/${own.at(-1)}/fd/0`)) return true;
  const parent = `/proc/${caller}/fd`;
  return (
    readdirSync(parent).some((fd) => isInput(`${parent}/${fd}`)) ||
    readdirSync('/proc').some(
      (pid) => Number(pid) > 0 && !own.includes(Number(pid)) && isInput(`/proc/${pid}/fd/0`),
    )
  );
}

/** Node.js cannot peek into a pipe. Opening it again leaves the blocking mode of the inherited descriptor unchanged. */
function readsByte(): boolean {
  const fd = openSync(OWN_INPUT, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return readSync(fd, new Uint8Array(1)) > 0;
  } finally {
    closeSync(fd);
  }
}
