import { closeSync, openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';

/**
 * Sets the name by which `pgrep`, `killall` and init scripts find this process. The name would otherwise be `node`. The
 * command line and the names of child processes are not affected.
 */
export function nameProcess(name: string): void {
  if (process.platform !== 'linux') return;
  try {
    writeFileSync('/proc/self/comm', name);
  } catch {
    // Without /proc there is no name to set.
  }
}

/** `SECRET` in `\0-encrypt=SECRET` or `\0--rpc-auth\0SECRET` */
const SECRET_FLAG_VALUE = String.raw`(?<=\0--?(?:encrypt|rpc-auth)[=\0])[^\0]+`;
/** The 40 or more characters that follow `\0reeve1-` */
const TOKEN_BODY = String.raw`(?<=\0reeve1-)[\w-]{40,}`;
/** Matches the value of a secret flag, or a join token, in the kernel's NUL-separated command line. */
const SECRETS = new RegExp(`${SECRET_FLAG_VALUE}|${TOKEN_BODY}`, 'g');

/**
 * The index of the `/proc/self/stat` field that holds the memory address of the command line. Fields are counted from
 * the first field after the process name.
 */
const ARGUMENTS_START = 45;

/**
 * Overwrites secrets in this process's command line with `x`, because `ps` shows the command line to every user of the
 * host. Other arguments are unchanged. Does nothing if the kernel forbids the write.
 */
export function hideSecrets(args: readonly string[] = process.argv): void {
  if (process.platform !== 'linux' || !args.some((word) => /^--?(?:encrypt|rpc-auth)\b|^reeve1-/.test(word)))
    return;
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
    // A hardened kernel forbids writing to `/proc/self/mem`.
  }
}
