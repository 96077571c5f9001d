import { closeSync, openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';

/**
 * Calls this process `name`, which `pgrep`, `killall` and init scripts look for; without this all of them see `node`. Its
 * command line stays as it is, and what it starts has names of its own.
 */
export function nameProcess(name: string): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // Without /proc there is no name to set.
  }
}

/** A flag with a secret, and the secret, in a command line as the kernel has it. */
const SECRETS = /(?<=\0--?(?:encrypt|rpc-auth)[=\0])[^\0]+/g;
/** The field of `/proc/self/stat` that says where the command line begins, counted from behind the name. */
const ARGUMENTS_START = 45;

/**
 * Writes `x` over secrets in the command line of this process: `ps` shows it to every user of the host for as long as the process
 * runs. All other words stay as they are. Does nothing where the kernel forbids it.
 */
export function hideSecrets(args: readonly string[] = process.argv): void {
  if (process.platform !== 'linux' || !args.some((word) => /^--?(?:encrypt|rpc-auth)\b/.test(word))) return;
  try {
    const line = readFileSync('/proc/self/cmdline', 'latin1');
    const stat = readFileSync('/proc/self/stat', 'latin1');
    const start = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[ARGUMENTS_START]);
    const memory = openSync('/proc/self/mem', 'r+');
    try {
      for (const { 0: secret, index } of line.matchAll(SECRETS)) {
        const there = Buffer.alloc(secret.length);
        readSync(memory, there, 0, there.length, start + index);
        if (there.toString('latin1') === secret)
          writeSync(memory, there.fill('x'), 0, there.length, start + index);
      }
    } finally {
      closeSync(memory);
    }
  } catch {
    // A hardened kernel lets nobody write there.
  }
}
