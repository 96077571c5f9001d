/**
 * What starting costs: an agent until its RPC port answers, and everyday commands, each against `node -e 0` in turn, so that
 * a busy machine slows all alike. Arguments are other built commands to measure beside ours, such as an earlier release;
 * real Serf is measured where it is installed. `ROUNDS` says how often, `NODE` which Node.js runs them.
 */
import { type ChildProcess, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { AGENT, kill, launch } from '../support/agents.ts';
import { until } from '../support/until.ts';
import { ENV, median } from './fleet.ts';

const NODE = process.env['NODE'] ?? process.execPath;
const ROUNDS = Number(process.env['ROUNDS'] ?? 30);
const READY_MS = 20_000;
/** The answer to it is the first sign of life of a real agent: `{Command: "handshake", Seq: 0} {Version: 1}`. */
const HANDSHAKE = Buffer.from(
  '82a7436f6d6d616e64a968616e647368616b65a353657100' + '81a756657273696f6e01',
  'hex',
);

interface Cost {
  readonly wallMs: number;
  readonly cpuMs: number;
}

/** A command from start to end; bash counts its processor time to the millisecond. */
function runOnce(words: readonly string[]): Cost {
  const began = performance.now();
  const timed = ['-c', 'TIMEFORMAT=\'%U %S\'; time "$0" "$@" 2>/dev/null >&2', ...words];
  const { status, stderr } = spawnSync('bash', timed, { env: ENV, encoding: 'utf8' });
  if (status !== 0) throw new Error(`${words.join(' ')} exited with ${status}`);
  const [user = 0, system = 0] = stderr.trim().split(' ').map(Number);
  return { wallMs: performance.now() - began, cpuMs: (user + system) * 1_000 };
}

let hosts = 0;

interface Started extends Cost {
  readonly ip: string;
  readonly process: ChildProcess;
}

/** Starts an agent and knocks at its RPC port until it answers. */
async function startAgent(words: readonly string[]): Promise<Started> {
  hosts += 1;
  const ip = `127.50.9.${hosts % 250}`;
  const flags = [`-node=n${hosts}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`];
  const began = performance.now();
  const agent = launch([...words, ...flags], { stdio: 'ignore', env: ENV });
  const isOver = () => agent.exitCode !== null || answers(ip);
  await until(`${words[0]} to start`, isOver, { limitMs: READY_MS, pollMs: 1 });
  if (agent.exitCode !== null) throw new Error(`${words[0]} did not start`);
  return { ip, process: agent, wallMs: performance.now() - began, cpuMs: cpuOf(agent.pid ?? 0) };
}

function answers(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(7373, host, () => socket.write(HANDSHAKE));
    socket.once('error', () => resolve(false));
    socket.once('data', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/** Of all threads that live; the scheduler counts nanoseconds, where other files have hundredths of a second. */
function cpuOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  const times = threads.map((id) => readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8').split(' ')[0]);
  return times.reduce((sum, time) => sum + Number(time), 0) / 1e6;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

const costs = new Map<string, Cost[]>();
function note(name: string, cost: Cost): void {
  costs.set(name, [...(costs.get(name) ?? []), cost]);
}

const builds = [AGENT, ...process.argv.slice(2)];
/** A script needs Node.js; the program as one file has it inside. */
const commandOf = (build: string): string[] => (build.endsWith('.js') ? [NODE, build] : [build]);
const agents = new Map(builds.map((build) => [`start of ${build}`, [...commandOf(build), 'run']]));
if (spawnSync('serf', ['version']).status === 0) agents.set('start of serf', ['serf', 'agent']);
const server = await startAgent([NODE, AGENT, 'run']);
const rpc = `-rpc-addr=${server.ip}:7373`;
const COMMANDS = [['version'], ['members', rpc], ['info', rpc], ['event', rpc, 'deploy']];
try {
  for (let round = 0; round < ROUNDS; round += 1) {
    note('node -e 0', runOnce([NODE, '-e', '0']));
    for (const words of COMMANDS) {
      for (const build of builds) note(`${words[0]} by ${build}`, runOnce([...commandOf(build), ...words]));
    }
    for (const [name, words] of agents) {
      const started = await startAgent(words);
      note(name, started);
      await kill(started.process);
    }
  }
} finally {
  await kill(server.process);
}

const version = spawnSync(NODE, ['--version'], { encoding: 'utf8' }).stdout.trim();
say(
  `Medians of ${ROUNDS} rounds on Node.js ${version}; beside them what is added to \`node -e 0\`, and the ratio`,
);
say('');
say('| | wall, ms | more | CPU, ms | ratio |\n|---|---:|---:|---:|---:|');
const middle = (name: string, part: keyof Cost): number =>
  median((costs.get(name) ?? []).map((cost) => cost[part]));
for (const name of costs.keys()) {
  const [wall, cpu] = [middle(name, 'wallMs'), middle(name, 'cpuMs')];
  const more = wall - middle('node -e 0', 'wallMs');
  const ratio = cpu / middle('node -e 0', 'cpuMs');
  say(`| ${name} | ${wall.toFixed(0)} | ${more.toFixed(0)} | ${cpu.toFixed(0)} | ${ratio.toFixed(2)} |`);
}
