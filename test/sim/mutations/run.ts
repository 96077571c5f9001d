import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { changesOf, type Mutation, mutate } from './mutation.ts';
import { SURVIVORS } from './survivors.ts';
import { MUTATIONS } from './table.ts';

/**
 * Applies each mutation to a copy of the source, and runs the randomized tests against it. Prints a table of
 * results. Exits with 1 if a mutation survives that `survivors.ts` does not list, or if the unmodified source violates an invariant.
 */

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/**
 * Detects mutations that make a simulation run indefinitely. No normal seed takes this long, even on a busy
 * machine.
 */
const SEED_LIMIT_MS = 300_000;
/** A lease scenario is short, so a bug in the lease rules gets this many times as many seeds. */
const LEASE_SEED_FACTOR = 25;
/** Some bugs in jobs show only if several faults coincide, so they get this many times as many seeds. */
const JOB_SEED_FACTOR = 5;

interface Finding {
  readonly mutation: string;
  readonly file: string;
  /**
   * The violated invariant, `endless` if the run did not end, or undefined if no seed detected the mutation.
   */
  readonly check: string | undefined;
  readonly seed: number | undefined;
  readonly text: string;
}

const USAGE = `npm run sim -- mutations                    every deliberate bug, 100 seeds each
npm run sim -- mutations --seeds 250        seeds each may take to be found; ${LEASE_SEED_FACTOR} times as many for leases, ${JOB_SEED_FACTOR} for jobs
                         --only refutation  bugs whose name has this text
                         --since COMMIT     bugs in the files that have changed since that commit
                         --control 50       seeds without a bug, none of which may fail
                         --jobs 2           hunts at a time
                         --json FILE        the table for programs`;

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '100' },
  only: { type: 'string', default: '' },
  since: { type: 'string' },
  control: { type: 'string', default: '50' },
  jobs: { type: 'string', default: '2' },
  json: { type: 'string' },
});

/** Copies the files that the randomized tests need. A copy serves many mutations, because tsx caches its work by path. */
async function inCopy<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-mutation-'));
  for (const part of [
    'src',
    'test/sim',
    'test/support',
    'handlers-examples',
    'package.json',
    'tsconfig.json',
  ])
    cpSync(join(ROOT, part), join(folder, part), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  return work(folder).finally(() => removeFolder(folder));
}

/** Returns the number of seeds and the scenarios in which to look for a bug, as arguments of find-failing-seed.ts. */
function searchOf(mutation: Mutation | undefined, seeds: number): (number | string)[] {
  const { leaseVariant, jobInvariant, scenarios = 'random' } = mutation ?? {};
  if (leaseVariant !== undefined) return [seeds * LEASE_SEED_FACTOR, leaseVariant];
  return jobInvariant === undefined ? [seeds, scenarios] : [seeds * JOB_SEED_FACTOR, 'jobs', jobInvariant];
}

async function hunt(folder: string, mutation: Mutation | undefined, seeds: number): Promise<Finding> {
  const changes = mutation === undefined ? [] : changesOf(mutation);
  for (const change of changes) {
    const path = join(folder, change.file);
    writeFileSync(path, mutate(readFileSync(path, 'utf8'), change));
  }
  const range = searchOf(mutation, seeds).map(String);
  const about = { mutation: mutation?.name ?? 'none', file: mutation?.file ?? '' };
  try {
    const child = spawn(
      process.execPath,
      ['--import', 'tsx', 'test/sim/mutations/find-failing-seed.ts', '1', ...range],
      {
        cwd: folder,
        stdio: ['ignore', 'pipe', 'pipe'],
      },
    );
    let out = '';
    let err = '';
    child.stdout.on('data', (bytes: Buffer) => {
      out += bytes;
    });
    child.stderr.on('data', (bytes: Buffer) => {
      err = `${err}${bytes}`.slice(-2_000);
      timer.refresh();
    });
    const timer = setTimeout(() => child.kill('SIGKILL'), SEED_LIMIT_MS);
    const code = await new Promise<number | null>((resolve) => child.on('close', resolve));
    clearTimeout(timer);
    if (code === null) return { ...about, check: 'endless', seed: undefined, text: 'the run did not end' };
    if (code !== 0) throw new Error(`the hunt for '${about.mutation}' could not be run: ${err}`);
    const found = JSON.parse(out) as { seed: number; check: string; text: string } | null;
    return { ...about, check: found?.check, seed: found?.seed, text: found?.text ?? '' };
  } finally {
    for (const { file } of changes) cpSync(join(ROOT, file), join(folder, file));
  }
}

async function main(): Promise<number> {
  const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 1);
  const jobs = wholeNumber(USAGE, 'jobs', values.jobs, 1);
  const unharmed = wholeNumber(USAGE, 'control', values.control, 1);
  const changed =
    values.since &&
    execFileSync('git', ['diff', '--name-only', values.since], { cwd: ROOT, encoding: 'utf8' }).split('\n');
  const queue = MUTATIONS.filter(
    (one) =>
      one.name.includes(values.only) &&
      (!changed || changesOf(one).some(({ file }) => changed.includes(file))),
  );
  const findings: Finding[] = [];
  const worker = async (folder: string): Promise<void> => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const finding = await hunt(folder, next, seeds);
      findings.push(finding);
      process.stdout.write(`${rowOf(finding)}\n`);
    }
  };
  process.stdout.write(`| deliberate bug | in | broken rule | seed |\n|---|---|---|---|\n`);
  await Promise.all(Array.from({ length: jobs }, () => inCopy(worker)));
  const missed = findings.filter(({ check }) => check === undefined);
  process.stdout.write(
    `\n${findings.length - missed.length} of ${findings.length} found within ${seeds} seeds (${seeds * LEASE_SEED_FACTOR} for leases, ${seeds * JOB_SEED_FACTOR} for jobs)\n`,
  );
  const control = await inCopy((folder) => hunt(folder, undefined, unharmed));
  if (control.check !== undefined)
    process.stdout.write(`without a bug: ${control.check} at seed ${control.seed}: ${control.text}\n`);
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(findings, undefined, 2)}\n`);
  const unexpected = missed.filter(({ mutation }) => !SURVIVORS.includes(mutation));
  for (const { mutation } of unexpected)
    process.stdout.write(
      `No invariant detects '${mutation}'. Strengthen a check, or add it to survivors.ts.\n`,
    );
  return unexpected.length > 0 || control.check !== undefined ? 1 : 0;
}

function rowOf({ mutation, file, check, seed }: Finding): string {
  return `| ${mutation} | ${file} | ${check ?? 'NOT FOUND'} | ${seed ?? ''} |`;
}

process.exitCode = await main();
