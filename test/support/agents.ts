import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { freePort } from '../../scripts/lib/ports.ts';
import { SERF_BIN } from './interop.ts';
import { until } from './until.ts';

/**
 * Starts the built program, Serf and other processes. `startReeve` and `startSerf` give each agent a loopback address with the
 * default ports, or the result of `onFreePorts`.
 * Call `stopAll` in `afterAll` or `afterEach`. Any remaining processes are killed when the test process exits.
 */

/** The built program. `npm test` and `npm run bench` rebuild it if it is stale. */
export const AGENT = join(import.meta.dirname, '../../dist/bin/agent.js');

/** Both agents print this line after `-join` has completed. They print `agent running!` and answer RPC requests earlier. */
const STARTED = 'Log data will now stream in';
/** An agent's start does not wait for its HTTP server. */
const HTTP_STARTED = /HTTP (?:server listening|cannot listen)/;
const RPC_PORT = 7373;
/** The range starts above the ports of `npm start`, and stays below the ephemeral ports of Linux and macOS. */
const FIRST_FREE_PORT = 20_000;
const PORTS_PER_WORKER = 100;
const MAX_WORKERS = 120;
const START_TIMEOUT_MS = 30_000;
const CLI_TIMEOUT_MS = 60_000;
/** A graceful leave takes slightly more than one second. The daemon is killed after this timeout. */
const STOP_TIMEOUT_MS = 10_000;
/** No test reads more output than this limit. */
const MAX_LOG_CHARS = 8 << 20;

/**
 * Replaces the default `local` profile, which allows only 1 second for a join and 1.6 seconds for a query. Use this flag
 * unless the test waits for failure detection.
 */
export const LAN = '-profile=lan';

/** The warnings that reeve and Serf log if the agent or one of its peers stalls for a probe interval. */
export const LATE_PROBE =
  /Refuting a suspect message|Was able to connect to |Failed fallback (TCP )?ping.*timeout/;

/** The exit code and output of a program. `code` is null if a signal terminated the program. */
export interface Finished {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export type Kind = 'serf' | 'reeve';

export interface DaemonOptions {
  /** The value of `-node`. */
  readonly name: string;
  /** A loopback address that no other test uses, such as 127.81.4.2. */
  readonly ip: string;
  /** Replaces the default ports, so that agents can share an address. */
  readonly ports?: { readonly gossip: number; readonly rpc: number };
  /** Additional flags. They follow and override `-node`, `-bind`, `-rpc-addr`, `-profile=local` and `-log-level=debug`. */
  readonly args?: readonly string[];
  /** An executable to run instead of the installed Serf or the local build of reeve. */
  readonly binary?: string;
  /** A command prefix, for example to change the program's namespace or privileges. */
  readonly within?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface ProgramOptions extends SpawnOptions {
  /** A command prefix, for example to change the program's namespace or privileges. */
  readonly within?: readonly string[];
  /** By default, the program inherits the test's environment in addition to `env`. If false, it inherits only `PATH`. */
  readonly inheritsEnv?: boolean;
}

export interface CliOptions extends ProgramOptions {
  /** Selects the Serf CLI or the reeve CLI. The default matches the daemon's kind. */
  readonly via?: Kind;
  readonly input?: string;
  readonly timeoutMs?: number;
}

/** A process, and everything that it has printed so far. */
export type Running = ChildProcess & { output(): string };

export interface Daemon {
  readonly kind: Kind;
  readonly name: string;
  readonly ip: string;
  /** The RPC address, as `IP:PORT`. */
  readonly rpcAddr: string;
  readonly pid: number;
  /** Runs a client command against this agent: `cli(['members', '-format=json'])`. */
  cli(args: readonly string[], options?: CliOptions): Promise<Finished>;
  /** Returns the members that the agent lists, by name. */
  members(): Promise<Map<string, ListedMember>>;
  logs(): string;
  /** Sends a signal. The process remains tracked for cleanup. */
  kill(signal: NodeJS.Signals): void;
  /** Resolves with the exit code when the agent has exited, or with null if a signal terminated it. */
  readonly gone: Promise<number | null>;
  /** Sends SIGINT for a graceful leave, and kills the agent after a timeout. Resolves with the exit code. */
  stop(): Promise<number | null>;
}

/** One entry of `members -format=json`. */
export interface ListedMember {
  readonly name: string;
  readonly addr: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly status: string;
  readonly protocol: Readonly<Record<string, number>>;
}

const running = new Set<ChildProcess>();
/** The most recently started process for each address. */
const tenants = new Map<string, ChildProcess>();
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** A port stays free until its agent has started, so each worker has its own range, and returns no port twice. */
let lastPort = Promise.resolve(
  FIRST_FREE_PORT +
    (Number(process.env['VITEST_POOL_ID'] ?? 0) % MAX_WORKERS) * PORTS_PER_WORKER +
    randomInt(PORTS_PER_WORKER / 2),
);

/** Returns a port on 127.0.0.1 that is free for both UDP and TCP. */
export function nextFreePort(): Promise<number> {
  lastPort = lastPort.then(async (last) => {
    const port = await freePort('127.0.0.1', last + 1);
    if (port === undefined) throw new Error(`no free port follows 127.0.0.1:${last}`);
    return port;
  });
  return lastPort;
}

/** Options for an agent on 127.0.0.1, which is the only IPv4 loopback address of macOS. `addr` is its gossip address. */
export async function onFreePorts() {
  const ports = { gossip: await nextFreePort(), rpc: await nextFreePort() };
  return { ip: '127.0.0.1', ports, addr: `127.0.0.1:${ports.gossip}` };
}

/** Starts a Serf agent, and waits until it has completed `-join` and accepts RPC connections. */
export function startSerf(options: DaemonOptions): Promise<Daemon> {
  return startDaemon('serf', [options.binary ?? serfBinary()], ['agent'], options);
}

/** Starts a reeve agent, and waits until it has completed `-join` and accepts RPC connections. */
export function startReeve(options: DaemonOptions): Promise<Daemon> {
  const command = options.binary === undefined ? reeveCommand() : [options.binary];
  return startDaemon('reeve', command, ['run'], options);
}

/** Kills every tracked process that is still running. */
export async function stopAll(): Promise<void> {
  await Promise.all([...running].map(evict));
}

/** Kills a process if it is still running, and waits until its output has ended. */
async function evict(child: ChildProcess | undefined): Promise<void> {
  if (child === undefined) return;
  child.kill('SIGCONT');
  child.kill('SIGKILL');
  await until('a killed daemon to end', () => !running.has(child), 10_000);
}

export function serfCli(args: readonly string[], options: CliOptions = {}): Promise<Finished> {
  return runProgram([serfBinary(), ...args], options);
}

export function reeveCli(args: readonly string[], options: CliOptions = {}): Promise<Finished> {
  return runProgram([...reeveCommand(), ...args], options);
}

/** Runs the reeve CLI synchronously, and returns its standard output. Throws if the command fails. */
export function reeveOutput(args: readonly string[], program = AGENT): string {
  return execFileSync(process.execPath, [program, ...args], {
    encoding: 'utf8',
    stdio: 'pipe',
    env: cleanEnv({}),
  });
}

/** Starts reeve with exactly these arguments, and does not wait. `program` selects another build, such as an earlier release. */
export function spawnReeve(
  args: readonly string[],
  options: ProgramOptions & { readonly program?: string } = {},
): Running {
  return startProgram([process.execPath, options.program ?? AGENT, ...args], options);
}

/** Starts Serf with exactly these arguments, and does not wait. */
export function spawnSerf(args: readonly string[], options: ProgramOptions = {}): Running {
  return startProgram([serfBinary(), ...args], options);
}

/** Waits until `daemon` lists `name` with this status, and returns the entry. */
export function waitForMember(
  daemon: Daemon,
  name: string,
  status: string,
  timeoutMs = 20_000,
): Promise<ListedMember> {
  return until(
    `${daemon.name} to see ${name} as ${status}`,
    async () => {
      const member = (await daemon.members()).get(name);
      return member?.status === status ? member : undefined;
    },
    timeoutMs,
  );
}

function serfBinary(): string {
  if (SERF_BIN === undefined) throw new Error('no serf on the PATH: use describeWithSerf');
  return SERF_BIN;
}

/** Returns the command that runs reeve, for use in a script. */
export function reeveCommand(): string[] {
  return [process.execPath, AGENT];
}

async function startDaemon(
  kind: Kind,
  command: readonly string[],
  before: readonly string[],
  options: DaemonOptions,
): Promise<Daemon> {
  const { name, ip, ports, args = [], within = [] } = options;
  const bind = ports === undefined ? ip : `${ip}:${ports.gossip}`;
  const rpcPort = ports?.rpc ?? RPC_PORT;
  const rpcAddr = `${ip}:${rpcPort}`;
  const flags = [
    `-node=${name}`,
    `-bind=${bind}`,
    `-rpc-addr=${rpcAddr}`,
    '-profile=local',
    '-log-level=debug',
  ];
  const place = [...within, bind].join(' ');
  await evict(tenants.get(place));
  const child = startProgram([...command, ...before, ...flags, ...args], { within, env: options.env });
  tenants.set(place, child);
  const logs = child.output;
  let ended = false;
  const gone = new Promise<number | null>((resolve) => {
    child.once('close', (code) => {
      ended = true;
      resolve(code);
    });
  });
  const hasHttp = args.some((arg) => arg.startsWith('-http-addr='));
  const hasStarted = (): boolean => logs().includes(STARTED) && (!hasHttp || HTTP_STARTED.test(logs()));
  await until(
    `${kind} agent ${name} on ${bind} to start`,
    async () => ended || (hasStarted() && (await accepts(ip, rpcPort))),
    START_TIMEOUT_MS,
  ).catch((error: unknown) => {
    child.kill('SIGKILL');
    throw new Error(`${kind} agent ${name} did not start:\n${logs()}`, { cause: error });
  });
  if (ended) throw new Error(`${kind} agent ${name} ended at start with ${await gone}:\n${logs()}`);

  const cli = (words: readonly string[], { via = kind, ...more }: CliOptions = {}): Promise<Finished> => {
    const env = { SERF_RPC_ADDR: rpcAddr, ...more.env };
    return via === 'serf' ? serfCli(words, { ...more, env }) : reeveCli(words, { ...more, env });
  };
  return {
    kind,
    name,
    ip,
    rpcAddr,
    pid: child.pid ?? -1,
    cli,
    members: async () => {
      // The Serf CLI starts immediately, whereas the reeve CLI would spend most of each poll starting Node.js.
      const { stdout } = await cli(
        ['members', '-format=json'],
        SERF_BIN === undefined ? {} : { via: 'serf' },
      );
      const { members } = JSON.parse(stdout) as { readonly members: readonly ListedMember[] | null };
      return new Map((members ?? []).map((member) => [member.name, member]));
    },
    logs,
    kill: (signal) => void child.kill(signal),
    gone,
    stop: async () => {
      child.kill('SIGINT');
      const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
      const code = await gone;
      clearTimeout(timer);
      return code;
    },
  };
}

/** Starts a program that is killed by `stopAll` or when the test process exits. The caller reads the program's output. */
export function launch(command: readonly string[], options: ProgramOptions = {}): ChildProcess {
  const [program = '', ...args] = [...(options.within ?? []), ...command];
  const child = spawn(program, args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    ...options,
    env: cleanEnv(options),
  });
  track(child);
  return child;
}

/** Like `launch`, but collects the output. */
export function startProgram(command: readonly string[], options: ProgramOptions = {}): Running {
  const child = launch(command, options);
  return Object.assign(child, { output: collect(child) });
}

/** Kills a process if it is still running, and waits until it has exited. */
export async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill('SIGKILL')) await once(child, 'exit');
}

/** Ensures that `child` is killed by `stopAll` or when the test process exits. */
export function track(child: ChildProcess): void {
  running.add(child);
  child.once('close', () => running.delete(child));
  child.once('error', () => running.delete(child));
}

/** Collects the output of `child`. The returned function provides the output so far. */
export function collect(child: ChildProcess): () => string {
  let text = '';
  const add = (chunk: Buffer): void => {
    if (text.length < MAX_LOG_CHARS) text += chunk.toString();
  };
  child.stdout?.on('data', add);
  child.stderr?.on('data', add);
  return () => text;
}

/** Runs a program, and waits until it exits. */
export function runProgram(command: readonly string[], options: CliOptions = {}): Promise<Finished> {
  const stdin = options.input === undefined ? 'ignore' : 'pipe';
  const child = launch(command, { ...options, stdio: [stdin, 'pipe', 'pipe'] });
  child.stdin?.end(options.input);
  const timer = setTimeout(() => child.kill('SIGKILL'), options.timeoutMs ?? CLI_TIMEOUT_MS);
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout?.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr?.on('data', (chunk: Buffer) => stderr.push(chunk));
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      clearTimeout(timer);
      resolve({ code, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() });
    });
  });
}

/** Returns the test's environment without the variables that would direct a command to another agent. */
function cleanEnv({ env: more, inheritsEnv = true }: ProgramOptions): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = inheritsEnv
    ? { ...process.env }
    : { PATH: process.env['PATH'], REEVE_PLAIN: '1' };
  for (const name of ['SERF_RPC_ADDR', 'SERF_RPC_AUTH', 'REEVE_RPC_ADDR', 'REEVE_RPC_AUTH']) delete env[name];
  return { ...env, ...more };
}

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ host, port });
    const answer = (value: boolean): void => {
      socket.destroy();
      resolve(value);
    };
    socket.once('connect', () => answer(true));
    socket.once('error', () => answer(false));
  });
}
