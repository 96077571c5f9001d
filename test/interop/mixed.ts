import { appendFileSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe } from 'vitest';
import {
  type Daemon,
  type DaemonOptions,
  type Kind,
  type ListedMember,
  startReeve,
  startSerf,
} from '../support/agents.ts';
import { describeWithSerf, SERF_BIN } from '../support/interop.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';

/**
 * Forms mixed clusters of Serf and reeve agents. Every suite runs against the installed Serf, and a second time against
 * the executable in `REEVE_SERF_NEWER`, if that variable is set.
 */

/** A Serf release to test against, and the address range of its clusters. */
export interface Real {
  readonly binary: string;
  /** Returns the address of a host in a group. Host 2 of group 3 is 127.97.3.2, or 127.97.103.2 for the newer Serf. */
  readonly ip: (group: number, host: number) => string;
}

const NEWER = process.env['REEVE_SERF_NEWER'];
const NEWER_GROUPS = 100;

/** Within this time, a push/pull delivers updates that gossip missed. With the lan profile, that takes up to 60 seconds. */
export const ANTI_ENTROPY_MS = 75_000;

function real(binary: string, firstGroup: number): Real {
  return { binary, ip: (group, host) => `127.97.${firstGroup + group}.${host}` };
}

/** Runs `suite` once for each available Serf release. If Serf is not installed, the suite is reported as skipped. */
export function describeMixed(title: string, suite: (real: Real) => void): void {
  describeWithSerf(title, () => suite(real(SERF_BIN ?? 'serf', 0)));
  if (NEWER !== undefined) describe(`${title} (${NEWER})`, () => suite(real(NEWER, NEWER_GROUPS)));
}

/** The events that an agent's handlers have received. They are kept if the agent restarts with the same recorder. */
export interface Recorder {
  /** The agent flags that add the recording handlers. */
  readonly flags: readonly string[];
  /** Returns the user events in order of arrival, as `NAME LTIME STDIN`. STDIN is encoded in base64. */
  userEvents(): string[];
  /** The payloads of the user events called `name`, in order of arrival. */
  payloads(name: string): string[];
  /** Returns a member's event types in order, without the `member-` prefix, such as `join` and `failed`. */
  history(member: string): string[];
}

const folder = mkdtempSync(join(tmpdir(), 'reeve-mixed-'));
process.once('exit', () => removeFolder(folder));
let recorders = 0;

/** Creates a folder that is removed when the test process exits. */
export function scratchFolder(): string {
  return mkdtempSync(join(folder, 'scratch-'));
}

function recorder(): Recorder {
  recorders += 1;
  const users = join(folder, `users-${recorders}`);
  const members = join(folder, `members-${recorders}`);
  for (const file of [users, members]) appendFileSync(file, '');
  const userScript = `printf '%s %s %s\\n' "$SERF_USER_EVENT" "$SERF_USER_LTIME" "$(base64 -w0)" >> ${users}`;
  const memberScript = `while read -r name rest; do echo "$SERF_EVENT $name"; done >> ${members}`;
  const lines = (file: string): string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1);
  return {
    flags: [
      `-event-handler=user=${userScript}`,
      `-event-handler=member-join,member-leave,member-failed,member-update,member-reap=${memberScript}`,
    ],
    userEvents: () => lines(users),
    payloads: (name) =>
      lines(users)
        .map((line) => line.split(' '))
        .filter(([event]) => event === name)
        .map(([, , stdin = '']) => Buffer.from(stdin, 'base64').toString().replace(/\n$/, '')),
    history: (member) =>
      lines(members)
        .map((line) => line.split(' '))
        .filter(([, name]) => name === member)
        .map(([event = '']) => event.replace('member-', '')),
  };
}

/** An agent with a recorder. */
export interface Node extends Daemon {
  readonly seen: Recorder;
}

/** The options of `startNode`. Pass `seen` to reuse an existing recorder. */
export interface NodeOptions extends DaemonOptions {
  readonly seen?: Recorder;
}

/**
 * Starts an agent of either kind that records its events. The default profile is lan: the local profile sends each
 * broadcast only twice, which can miss a member, and its timeouts are too short for a busy machine.
 */
export async function startNode(real: Real, kind: Kind, options: NodeOptions): Promise<Node> {
  const { seen = recorder(), args = [], ...rest } = options;
  const all = { ...rest, args: ['-profile=lan', ...seen.flags, ...args] };
  const daemon = kind === 'serf' ? await startSerf({ ...all, binary: real.binary }) : await startReeve(all);
  return { ...daemon, seen };
}

/** A cluster of two Serf agents and two reeve agents. */
export interface Cluster {
  readonly s1: Node;
  readonly s2: Node;
  readonly r1: Node;
  readonly r2: Node;
  readonly all: readonly Node[];
}

/**
 * Forms a cluster in `group`, with s1 as the seed. The reeve agents join through Serf, and s2 joins through reeve.
 * `args` returns the flags for a node. Resolves when every agent lists all four members as alive.
 */
export async function startCluster(
  real: Real,
  group: number,
  args: (name: string) => readonly string[] = () => [],
): Promise<Cluster> {
  const start = (kind: Kind, name: string, host: number, seed?: Node): Promise<Node> =>
    startNode(real, kind, {
      name,
      ip: real.ip(group, host),
      args: [...args(name), ...(seed === undefined ? [] : [`-join=${seed.ip}`])],
    });
  const s1 = await start('serf', 's1', 1);
  const r1 = await start('reeve', 'r1', 2, s1);
  const [s2, r2] = await Promise.all([start('serf', 's2', 3, r1), start('reeve', 'r2', 4, s1)]);
  const all = [s1, r1, s2, r2];
  await waitForAll(
    all,
    all.map(({ name }) => name),
    'alive',
  );
  return { s1, s2, r1, r2, all };
}

/** Waits until each of `observers` lists each of `names` with this status. */
export async function waitForAll(
  observers: readonly Daemon[],
  names: readonly string[],
  status: string,
  timeoutMs = ANTI_ENTROPY_MS,
): Promise<void> {
  await Promise.all(
    observers.map((observer) =>
      until(
        `${observer.name} to see ${names.join()} as ${status}`,
        async () => {
          const members = await observer.members();
          return names.every((name) => members.get(name)?.status === status);
        },
        timeoutMs,
      ),
    ),
  );
}

/** Waits until none of `observers` lists `name`. */
export async function waitForgotten(observers: readonly Daemon[], name: string): Promise<void> {
  for (const observer of observers)
    await until(`${observer.name} to forget ${name}`, async () => !(await observer.members()).has(name));
}

/** Waits until `observer` lists the member, and returns the member's entry. */
export async function memberOf(observer: Daemon, name: string): Promise<ListedMember> {
  return until(`${observer.name} to list ${name}`, async () => (await observer.members()).get(name));
}

/** Runs a command with the CLI of the daemon's own kind, and returns its standard output. Throws if the command fails. */
export async function succeed(daemon: Daemon, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await daemon.cli(args);
  if (code !== 0)
    throw new Error(`${args.join(' ')} on ${daemon.name} ended with ${code}: ${stdout}${stderr}`);
  return stdout;
}

/** Returns the join flags for the local profile, whose one-second stream timeout would be fatal with `-join`. */
export function retryJoinFlags(seedIp: string): string[] {
  return [`-retry-join=${seedIp}`, '-retry-interval=1s'];
}

/** Waits until the agent has completed `-retry-join`. */
export async function waitForRetryJoin(daemon: Daemon): Promise<void> {
  await until(`${daemon.name} to join`, () => daemon.logs().includes('agent: Join completed'));
}

/**
 * Makes the agent leave gracefully, and resolves with its exit code. Unlike a leave after SIGINT, which the agent aborts
 * with exit code 1 after 3 seconds, a leave requested by RPC has no overall deadline.
 */
export async function leave(daemon: Daemon): Promise<number | null> {
  const { code, stdout } = await daemon.cli(['leave'], { via: 'serf' });
  if (code !== 0) throw new Error(`leave on ${daemon.name} ended with ${code}: ${stdout}`);
  return daemon.gone;
}

/**
 * Returns the warnings and errors in an agent's log, without timestamps. Omits stalls, which a busy test machine causes,
 * and the advice to use a state directory.
 */
export function complaints(daemon: Daemon): string[] {
  return daemon
    .logs()
    .split('\n')
    .filter(
      (line) => /\[(WARN|ERR)\]/.test(line) && !/This agent was stalled|Without a state directory/.test(line),
    )
    .map((line) => line.replace(/^.*?(?=\[)/, ''));
}
