import { closeSync, openSync, readdirSync, statSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { Syslog } from '../../src/system/log/syslog.ts';
import { runProgram } from '../../src/system/programs/run-program.ts';
import { RunningProgram } from '../../src/system/programs/running-program.ts';
import { ChannelPool } from '../../src/system/scripts/channels.ts';

/** A program that spawns with ever more free descriptors, and prints the results. Run it with a low `ulimit -n`. */

const MAX_FREE = 12;
const COMMAND = { argv: ['/bin/sh', '-c', ':'], env: {}, timeoutMs: 10_000, keepBytes: 100 };
const fallbacks: string[] = [];

async function script(hasSeparateStderr: boolean): Promise<unknown> {
  const pool = new ChannelPool((reason) => fallbacks.push(reason));
  const launch = {
    file: '/bin/sh',
    args: ['-c', ':'],
    environment: {},
    directory: undefined,
    owner: undefined,
    hasSeparateStderr,
  };
  const channels = await pool.acquire(new Uint8Array(1), launch);
  const { exit } = await new RunningProgram({ channels, timeoutMs: 10_000, termGraceMs: 0 }).done;
  pool.close();
  return exit;
}

const RUNS: Readonly<Record<string, () => Promise<unknown>>> = {
  handler: () => script(false),
  job: () => script(true),
  command: async () => (await runProgram(COMMAND)).exit,
  reload: async () => (await runProgram({ ...COMMAND, realPipes: true })).exit,
  syslog: () => new Syslog({ facility: 'user', command: 'true', socket: '/dev/null', onError() {} }).close(),
};

function takeAll(): number[] {
  const taken: number[] = [];
  try {
    for (;;) taken.push(openSync('/dev/null', 'r'));
  } catch {
    return taken;
  }
}

function countSockets(): number {
  return readdirSync('/proc/self/fd').filter((fd) =>
    statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.isSocket(),
  ).length;
}

const socketsBefore = countSockets();
const outcomes: Record<string, unknown[]> = {};
for (const [name, run] of Object.entries(RUNS)) {
  const exits: unknown[] = [];
  for (let free = 0; free <= MAX_FREE; free++) {
    const taken = takeAll();
    for (const fd of taken.splice(0, free)) closeSync(fd);
    exits.push(await run());
    await setTimeout(0);
    for (const fd of taken) closeSync(fd);
  }
  outcomes[name] = [exits[0], await run()];
}
// A helper shell of a failed run may still be exiting.
for (let polls = 0; polls < 500 && countSockets() > socketsBefore; polls++) await setTimeout(10);
process.stdout.write(
  JSON.stringify({ ...outcomes, fallback: fallbacks[0], hasLeaked: countSockets() > socketsBefore }),
);
