import { CodedError } from '../../base/errors.ts';
import { exitText, runProgram } from '../programs/run-program.ts';

export const SERVICE_UNIT = 'reeve.service';

const MAX_SYSTEMCTL_MS = 30_000;
const MAX_OUTPUT_BYTES = 1_048_576;

/**
 * Runs systemctl and returns its output.
 * @throws CodedError `ERR_SYSTEMD`
 */
export async function systemctl(
  args: readonly string[],
  timeoutMs = MAX_SYSTEMCTL_MS,
  signal?: AbortSignal,
): Promise<string> {
  const { exit, why, stdout, stderr } = await runProgram({
    argv: ['systemctl', '--no-ask-password', ...args],
    env: { PATH: process.env['PATH'] },
    timeoutMs,
    keepBytes: MAX_OUTPUT_BYTES,
    ...(signal && { signal }),
  });
  const failure = why === 'timeout' ? `no result within ${timeoutMs / 1_000}s` : exitText(exit);
  if (failure === undefined) return stdout;
  throw new CodedError('ERR_SYSTEMD', `'systemctl ${args.join(' ')}' failed: ${stderr.trim() || failure}`);
}

/** Reads properties of reeve.service. A property that this version of systemd lacks is empty. */
export async function unitProperties<const N extends string>(...names: N[]): Promise<Record<N, string>> {
  return propertiesIn(await systemctl(['show', `--property=${names.join(',')}`, SERVICE_UNIT]), names);
}

/** Parses the output of `systemctl show`. */
export function propertiesIn<N extends string>(text: string, names: readonly N[]): Record<N, string> {
  const lines = text.split('\n');
  const read = (name: string): string =>
    lines.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1) ?? '';
  return Object.fromEntries(names.map((name) => [name, read(name)])) as Record<N, string>;
}
