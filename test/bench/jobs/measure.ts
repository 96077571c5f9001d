import { mkdtempSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { median, sleep } from '../fleet.ts';
import { installed, print, requireIsolation } from '../isolated.ts';
import { type FleetCommand, startConsul, startReeve, startSsh } from './fleets.ts';

/** The measurements of the jobs benchmark. main.ts runs this program in a network namespace. */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    trials: { type: 'string', default: '7' },
    event: { type: 'boolean' },
  },
});
const SIZE = Number(values.nodes);
const TRIALS = Number(values.trials);
/** After a burst of joins, agents need this time to drain their broadcast queues. */
const SETTLE_MS = 5_000;
const PAUSE_MS = 500;
const MAX_WAIT_MS = 90_000;

requireIsolation('jobs');
if (!(TRIALS >= 1 && SIZE >= 1 && SIZE <= 250)) {
  throw new Error('--nodes must be between 1 and 250, and --trials must be at least 1.');
}

/** Runs the command once. The run is complete only if the command reports success for every host. */
async function runOnce({ argv, env = {}, succeeded }: FleetCommand) {
  const began = performance.now();
  // An empty value keeps Node.js from reading extra certificates, which would slow the start of the reeve command.
  const options = { env: { ...env, NODE_EXTRA_CA_CERTS: '' }, timeoutMs: MAX_WAIT_MS };
  const { code, stdout, stderr } = await runProgram(argv, options);
  const ms = Math.round(performance.now() - began);
  return { ms, isComplete: code === 0 && succeeded(stdout) === SIZE, output: stdout + stderr };
}

/** Prints and returns the median time. The unmeasured runs at the start wait for the fleet and warm it up. */
async function measure(label: string, command: FleetCommand): Promise<number> {
  const deadline = performance.now() + MAX_WAIT_MS;
  for (let run = await runOnce(command); !run.isComplete; run = await runOnce(command)) {
    if (performance.now() > deadline) throw new Error(`${label} did not reach every host:\n${run.output}`);
    await sleep(2 * PAUSE_MS);
  }
  await sleep(SETTLE_MS);
  const times: number[] = [];
  for (let trial = 0; trial < TRIALS; trial += 1) {
    const { ms, isComplete, output } = await runOnce(command);
    if (isComplete) times.push(ms);
    else print(`${label} missed a host:\n${output}`);
    await sleep(PAUSE_MS);
  }
  const missed =
    times.length < TRIALS ? `; ${TRIALS - times.length} runs missed a host and are not counted` : '';
  print(`${label}: median ${median(times)} ms (${times.join(', ')})${missed}`);
  return median(times);
}

const folder = mkdtempSync(join(tmpdir(), 'reeve-bench-'));
const words = values.event ? ['event', '-wait'] : ['job', 'run'];
const [consul, sshd, ansible] = ['consul', ...(values.event ? [] : ['sshd', 'ansible'])].map(installed);
try {
  print(`${SIZE} hosts, ${TRIALS} trials; load average ${loadavg()[0]?.toFixed(1)}`);
  const reeve = await measure(`reeve ${words.join(' ')}`, startReeve(folder, SIZE, words));
  await stopAll();
  const compare = async (label: string, command: FleetCommand): Promise<void> =>
    print(`reeve / ${label}: ${(reeve / (await measure(label, command))).toFixed(2)}`);
  if (consul !== undefined) {
    const [version] = (await runProgram([consul, 'version'])).stdout.split('\n');
    await compare(`consul exec (${version})`, startConsul(consul, folder, SIZE));
    await stopAll();
  }
  if (sshd !== undefined && ansible !== undefined) {
    const ssh = startSsh(sshd, ansible, folder, SIZE);
    try {
      for (const module of ['command', 'raw']) await compare(`ansible -m ${module}`, ssh.command(module));
    } finally {
      ssh.stop();
    }
  }
  print(`Finished after ${Math.round(process.uptime())} s; load average ${loadavg()[0]?.toFixed(1)}`);
} finally {
  await stopAll();
  removeFolder(folder);
}
