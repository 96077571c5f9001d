// Best-effort information about other processes, for use in messages. Most of this information is available only on
// Linux.

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { ipBytes } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { tryOr } from '../../base/try-or.ts';
import { kernelHex } from '../clients/socket-owner.ts';
import { openFiles, processIds } from './open-files.ts';

/**
 * Returns the program that a process runs. If the program is an interpreter, the result includes the script. Returns
 * undefined if the process is not visible.
 */
export function commandOf(pid: number): string | undefined {
  const name = readOrEmpty(`/proc/${pid}/comm`).trim();
  if (name === '') return undefined;
  const [program = '', ...words] = argumentsOf(pid);
  const script = words.find((word) => /\.[cm]?[jt]s$/.test(word)) ?? installedScript(program, words);
  return script === undefined ? name : `${name} ${basename(script)}`;
}

export interface ProcessStatus {
  readonly isZombie: boolean;
  /** True if all threads have exited. A zombie can have running threads. */
  readonly hasExited: boolean;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** The time at which the process started, counted from boot. */
  readonly startTicks: string;
}

/** Reads a process's entry in `/proc`. Returns undefined if the process is not visible. */
export function statusOf(pid: number): ProcessStatus | undefined {
  const stat = readOrEmpty(`/proc/${pid}/stat`);
  if (stat === '') return undefined;
  // The fields follow the program's name, which is in parentheses and may contain spaces. See proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return {
    isZombie: fields[0] === 'Z',
    hasExited: fields[0] === 'Z' && fields[17] === '1',
    parent: Number(fields[1]),
    group: Number(fields[2]),
    session: Number(fields[3]),
    startTicks: fields[19] ?? '',
  };
}

/** Length of a clock tick in `/proc`, which is the same on every Linux system. */
export const TICK_MS = 10;

/** Returns the wall-clock time at which a process started. Undefined if the process is not visible. */
export function startedAt(pid: number): number | undefined {
  const status = statusOf(pid);
  const uptimeMs = Number.parseFloat(readOrEmpty('/proc/uptime')) * 1_000;
  // Both values are rounded down to a tick, so round the result up.
  return status && Date.now() - uptimeMs + (Number(status.startTicks) + 1) * TICK_MS;
}

/** Returns a process's program and arguments. */
export function argumentsOf(pid: number): readonly string[] {
  return readOrEmpty(`/proc/${pid}/cmdline`).split('\0');
}

/** Returns the arguments after `run` of an agent process, except the secrets, which the agent has overwritten. */
export function agentArguments(pid: number): readonly string[] {
  const line = readOrEmpty(`/proc/${pid}/cmdline`).replace(/\0--?(?:encrypt|rpc-auth)[=\0][^\0]*/g, '');
  const words = line.split('\0').slice(0, -1);
  return words.slice(words.findIndex((word) => word === 'run' || word === 'agent') + 1);
}

/** The flags of a listening socket in `/proc/PID/net/unix`. */
const LISTENING = '00010000';
/**
 * Captures the inode and the path in `0000: 00000002 00000000 00010000 0001 01 4711 /run/reeve.sock`. An abstract
 * socket, whose name starts with `@`, does not match.
 */
const LISTENER_LINE = new RegExp(String.raw`^\S+ \S+ \S+ ${LISTENING} \S+ \S+ +(\d+) ([^@].*)$`, 'gm');

/** Returns the path of a unix socket on which a process listens. After `reeve restart`, a child has the socket. */
export function unixListenerOf(pid: number): string | undefined {
  const family = [pid, ...processIds().filter((other) => statusOf(other)?.parent === pid)];
  const rows = readOrEmpty(`/proc/${pid}/net/unix`).matchAll(LISTENER_LINE);
  const paths = new Map([...rows].map(([, inode, path]) => [`socket:[${inode}]`, path]));
  const isAgent = (other: number): boolean => agentArguments(other).join() === agentArguments(pid).join();
  const files = family.filter(isAgent).flatMap(openFiles);
  const path = files.map(({ name }) => paths.get(name)).find((found) => found !== undefined);
  return path === undefined || path.startsWith('/') ? path : `/proc/${pid}/cwd/${path}`;
}

const MAX_ANCESTORS = 64;

/**
 * Looks up an environment variable in the ancestors of this process, nearest first, and returns the first value found.
 * The lookup can recover a variable that a program such as `sudo` has removed.
 */
export function ancestorVariable(name: string): string | undefined {
  let pid = process.ppid;
  for (let depth = 0; depth < MAX_ANCESTORS && pid > 1; depth += 1) {
    const entries = readOrEmpty(`/proc/${pid}/environ`).split('\0');
    const entry = entries.find((variable) => variable.startsWith(`${name}=`));
    if (entry !== undefined) return entry.slice(name.length + 1);
    pid = statusOf(pid)?.parent ?? 0;
  }
  return undefined;
}

/**
 * Finds the name of a script that is installed as a command. Such a script has no file extension, so the first argument
 * of `node` is used.
 */
function installedScript(program: string, words: readonly string[]): string | undefined {
  return basename(program) === 'node'
    ? words.find((word) => word !== '' && !word.startsWith('-'))
    : undefined;
}

/**
 * The process bound to a local port, such as `process 4711 (serf)`; undefined if the process is not visible.
 *
 * @param protocols the socket tables to search
 */
export function ownerOfPort(address: Address, protocols: readonly ('tcp' | 'udp')[]): string | undefined {
  const pid = pidOfPort(address, protocols);
  return pid === undefined ? undefined : processText(pid);
}

/** Like `ownerOfPort`, but returns the PID. */
export function pidOfPort(address: Address, protocols: readonly ('tcp' | 'udp')[]): number | undefined {
  const tables = protocols.flatMap((protocol) => [protocol, `${protocol}6`]);
  const inodes = tables.flatMap((table) => inodesOf(readOrEmpty(`/proc/net/${table}`), address));
  const sockets = new Set(inodes.map((inode) => `socket:[${inode}]`));
  if (sockets.size === 0) return undefined;
  return processIds().find((pid) => openFiles(pid).some(({ name }) => sockets.has(name)));
}

/** Names a process for a message, as in `process 12 (nginx)`. */
export function processText(pid: number): string {
  const command = commandOf(pid);
  return command === undefined ? `process ${pid}` : `process ${pid} (${command})`;
}

/**
 * Returns the user whose process listens on a TCP port of this machine, or undefined if no process listens on the port.
 */
export function userOfPort(address: Address): number | undefined {
  const rows = ['tcp', 'tcp6'].flatMap((table) => rowsOf(readOrEmpty(`/proc/net/${table}`), address));
  return rows[0] && Number(rows[0][USER]);
}

/**
 * Searches a socket table from `/proc/net`. Returns the inodes of the sockets that are bound to the address or to all
 * addresses.
 */
export function inodesOf(table: string, address: Address): readonly string[] {
  return rowsOf(table, address).flatMap((fields) => fields[INODE] ?? []);
}

/** Column indexes in a row of a socket table in `/proc/net`. */
const USER = 7;
const INODE = 9;

function rowsOf(table: string, address: Address): readonly (readonly string[])[] {
  const wanted = kernelHex(ipBytes(address.ip) ?? new Uint8Array(4));
  const port = address.port.toString(16).toUpperCase().padStart(4, '0');
  return table
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local = '', , state]) => {
      const [host = '', hostPort = ''] = local.split(':');
      const listens = state === '0A' || state === '07';
      return listens && hostPort === port && (host === wanted || /^0+$/.test(host) || /^0*$/.test(wanted));
    });
}

function readOrEmpty(path: string): string {
  return tryOr(() => readFileSync(path, 'utf8'), '');
}
