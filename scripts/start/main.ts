/**
 * `npm start`: installs and builds as needed, then starts an agent for trying reeve out. The agent joins the others that
 * this checkout has started. Arguments are passed to the agent, and override the defaults in prepare.ts.
 */
import { type ChildProcess, type ExecFileException, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { withLock } from '../lib/lock.ts';
import { AGENT, buildIfStale, installIfNeeded, main, ROOT } from '../lib/project.ts';
import { type GivenKeys, prepare, type Settings, type Trial } from './prepare.ts';
import { isListening, RUN, type RunningAgent, record, runningAgents } from './running.ts';
import { follower, printLog, printWelcome } from './terminal.ts';

/**
 * Repeated signals within this time count as one. After Ctrl-C, both the terminal and npm send a signal, and the second
 * signal would stop the agent immediately.
 */
const SAME_SIGNAL_MS = 700;
const ORPHAN_CHECK_MS = 1_000;
const POLL_MS = 200;
const MAX_WAIT_MS = 30_000;
/** With one of these keys, the user has chosen the cluster to join. */
const JOIN_KEYS = ['start_join', 'retry_join', 'anchors', 'discover'];

type Exit = [status: number, signal: null] | [status: null, signal: NodeJS.Signals];

async function reeve(...words: string[]): Promise<string> {
  const options = { cwd: ROOT, timeout: MAX_WAIT_MS };
  return (await promisify(execFile)(process.execPath, [AGENT, ...words], options)).stdout;
}

/** Returns the configuration keys that the user has set. If they are invalid, the agent reports that when it starts. */
function givenKeys(args: readonly string[]): Promise<GivenKeys> {
  const show = (flag: string): Promise<GivenKeys> =>
    reeve('config', 'show', '-json', '-changed', flag, ...args).then(JSON.parse);
  // Without any flag, the command would read the configuration of an installed service.
  return (
    show('-profile=local')
      // Jobs are valid only with a state directory, which the defaults add.
      .catch(async () => ({ ...(await show(`-state-dir=${RUN}`)), state_dir: undefined }))
      .catch(() => ({}))
  );
}

/** Forwards each signal to the agent once. */
function forwardSignals(agent: ChildProcess): void {
  const last = new Map<NodeJS.Signals, number>();
  const parent = process.ppid;
  const forward = (signal: NodeJS.Signals): void => {
    const now = performance.now();
    if (now - (last.get(signal) ?? Number.NEGATIVE_INFINITY) > SAME_SIGNAL_MS) agent.kill(signal);
    last.set(signal, now);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR1']) process.on(signal, forward);
  process.on('SIGHUP', () => {
    forward('SIGHUP');
    // Closing the terminal also sends SIGHUP, and kills the parent process. If the parent is gone, make the agent leave
    // the cluster.
    setTimeout(() => process.ppid !== parent && forward('SIGINT'), ORPHAN_CHECK_MS).unref();
  });
}

function spawnAgent({ file, conf, events }: Trial, args: readonly string[]): ChildProcess {
  // Use a separate process group, so that the terminal's signals reach the agent only through this process.
  const agent = spawn(
    process.execPath,
    [AGENT, 'run', `-config-file=${file}`, `-config-dir=${conf}`, ...args],
    {
      cwd: ROOT,
      detached: true,
      env: { ...process.env, EVENTS_FILE: events },
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  );
  printLog(agent.stdout);
  forwardSignals(agent);
  // SIGKILL cannot be forwarded. This shell's stdin closes if this process dies, and the shell then kills the agent.
  const watchdog = spawn('/bin/sh', ['-c', `read -r line; kill -9 ${agent.pid}`], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  agent.once('exit', () => watchdog.kill());
  return agent;
}

/** Waits until the agent answers, and returns its gossip address. Returns undefined if the agent exits instead. */
async function addressOf(
  agent: ChildProcess,
  { rpc_socket: socket, node_name: name }: Settings,
): Promise<string | undefined> {
  const deadline = performance.now() + MAX_WAIT_MS;
  while (agent.exitCode === null && agent.signalCode === null && performance.now() < deadline) {
    await sleep(POLL_MS);
    const listed = await reeve('members', `-rpc-addr=unix:${socket}`, '-format=json').catch(() => undefined);
    if (!listed) continue;
    const members: { name: string; addr: string }[] = JSON.parse(listed).members;
    return members.find((member) => member.name === name)?.addr;
  }
  return undefined;
}

/** Joins the first of the running agents that accepts the join. An agent with another encryption key does not. */
async function joinOne(running: readonly RunningAgent[], socket: string): Promise<void> {
  for (const { name, address } of running) {
    try {
      await reeve('join', `-rpc-addr=unix:${socket}`, address);
      return;
    } catch (error) {
      const { stderr, message } = error as ExecFileException;
      process.stderr.write(`Cannot join agent ${name}. ${String(stderr || message).trim()}\n`);
    }
  }
}

async function start(given: GivenKeys, args: readonly string[]): Promise<{ readonly exited: Promise<Exit> }> {
  const running = await runningAgents();
  const trial = await prepare(given, running);
  const socket = trial.settings.rpc_socket;
  if (await isListening(socket)) {
    throw new Error(
      `Another agent listens on ${socket}, so no agent was started. Stop it, or choose another -rpc-addr.`,
    );
  }
  const follow = follower(trial);
  const agent = spawnAgent(trial, args);
  const exited = once(agent, 'exit') as Promise<Exit>;
  const address = await addressOf(agent, trial.settings);
  if (address !== undefined && agent.pid !== undefined) {
    record(trial.folder, { pid: agent.pid, name: trial.settings.node_name, address, socket });
    if (!JOIN_KEYS.some((key) => key in given)) await joinOne(running, socket);
    // The agent answers shortly before it prints its banner.
    await sleep(POLL_MS);
    printWelcome(trial, agent.pid, given.dns_domain);
  } else if (agent.exitCode === null && agent.signalCode === null) {
    process.stderr.write(
      `Agent ${trial.settings.node_name} does not answer, so it joins no other agent. Do not set node_name or rpc_socket in ${trial.conf}; use flags.\n`,
    );
  }
  follow();
  return { exited };
}

await main(async () => {
  const args = process.argv.slice(2);
  await installIfNeeded();
  await buildIfStale({ needsTypes: false });
  const given = await givenKeys(args);
  // The lock keeps two simultaneous starts from choosing the same name and ports.
  const { exited } = await withLock(join(RUN, '.lock'), () => start(given, args));
  const [status, signal] = await exited;
  if (signal === null) return status;
  process.stderr.write(`The agent was killed by ${signal}.\n`);
  return 128 + constants.signals[signal];
});
