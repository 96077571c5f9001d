/** Selects one program from a table by the first command-line argument. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildIfStale, main, ROOT } from './project.ts';

interface Program {
  readonly summary: string;
  readonly file: string;
  /** True if the program runs dist/. */
  readonly needsBuild?: boolean;
  /** Placed before the user's arguments. */
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

type Programs = Readonly<Record<string, Program>>;

function usageOf(script: string, programs: Programs): string {
  const width = Math.max(...Object.keys(programs).map((name) => name.length));
  const rows = Object.entries(programs).map(([name, { summary }]) => `  ${name.padEnd(width)}  ${summary}\n`);
  return `Usage: npm run ${script} -- NAME [ARGUMENT...]\n\n${rows.join('')}`;
}

/**
 * Runs the named program in this process, so that the program receives signals directly. Without a name,
 * lists the programs.
 */
export async function dispatch(
  script: string,
  programs: Programs,
  [name, ...rest]: readonly string[],
): Promise<void> {
  if (name === undefined || name === '--help' || name === '-h') {
    process.stdout.write(usageOf(script, programs));
    return;
  }
  const program = new Map(Object.entries(programs)).get(name);
  if (program === undefined) {
    process.stderr.write(`Unknown name '${name}'. Use one from this list.\n\n${usageOf(script, programs)}`);
    process.exitCode = 2;
    return;
  }
  const { file, needsBuild, args = [], env } = program;
  if (needsBuild) await main(buildIfStale);
  if (process.exitCode) return;
  const path = join(ROOT, file);
  // The benchmarks start agents without a key, also in network namespaces.
  Object.assign(process.env, { REEVE_PLAIN: '1' }, env);
  process.argv = [process.execPath, path, ...args, ...rest];
  await import(pathToFileURL(path).href);
}
