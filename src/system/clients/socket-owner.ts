// Finds the user at the other end of a local TCP connection. The kernel lists the owner of every socket in this network
// namespace in `/proc/net/tcp` and `/proc/net/tcp6`.

import { promises } from 'node:fs';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';
import { ipBytes, isMappedV4 } from '../../base/address.ts';

/** Column indexes in a row of the socket table, counted from the first column after the two addresses. */
const STATE = 0;
const USER = 4;
const INODE = 6;

/**
 * The TCP state SYN_SENT. Rows in this state are ignored, because the peer may have closed its socket and an unrelated
 * socket may have reused the port.
 */
const CONNECTING = '02';

/** In a user namespace, the kernel shows this ID for every user that has no mapping. */
const NOBODY = 65_534;

/**
 * Maximum number of reads of the socket table. The table is read until two results agree, because a read can miss a row
 * while the table is changing.
 */
const MAX_READINGS = 5;

/** After this many scans, a table is indexed. Otherwise thousands of clients that connect at once would stall the agent. */
const MAX_SCANS = 8;
const ROW = /: (\S+ \S+) /g;

/**
 * The uid that owns the other end of a connection. Undefined if the peer is on another host or has closed its socket,
 * or if this system has no socket table.
 */
export async function peerUser(socket: Socket): Promise<number | undefined> {
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  if (remoteAddress === undefined || localAddress === undefined) return undefined;
  const ends = [endText(remoteAddress, remotePort), endText(localAddress, localPort)] as const;
  // Read until two results agree, because a closing socket briefly appears to belong to root.
  let before = await readOwner(ends);
  for (let reading = 1; reading < MAX_READINGS; reading += 1) {
    const now = await readOwner(ends);
    if (now === before) return now === NOBODY && !(await knowsEveryUser()) ? undefined : now;
    before = now;
  }
  return undefined;
}

type Ends = readonly [peer: SocketEnd, own: SocketEnd];

/** An address and port in the formats of the kernel's IPv4 and IPv6 socket tables. */
interface SocketEnd {
  readonly v4: string | undefined;
  readonly v6: string;
}

const readTcp = sharedReader('/proc/net/tcp');
const readTcp6 = sharedReader('/proc/net/tcp6');

async function readOwner([peer, own]: Ends): Promise<number | undefined> {
  const v4 = peer.v4 === undefined ? undefined : (await readTcp()).ownerOf(`${peer.v4} ${own.v4}`);
  return v4 ?? (await readTcp6()).ownerOf(`${peer.v6} ${own.v6}`);
}

/**
 * Returns a function that reads the file. Reads run one at a time, and all waiting callers share the next read. Many
 * untrusted clients therefore cause no more work than a single client.
 */
function sharedReader(path: string): () => Promise<SocketTable> {
  let next: Promise<SocketTable> | undefined;
  let last: Promise<void> = Promise.resolve();
  const read = (): Promise<SocketTable> => {
    next = undefined;
    const text = promises.readFile(path, 'latin1').catch(() => '');
    last = text.then(() => undefined);
    return text.then(socketTable);
  };
  return () => {
    next ??= last.then(read);
    return next;
  };
}

interface SocketTable {
  ownerOf(ends: string): number | undefined;
}

function socketTable(rows: string): SocketTable {
  let scans = 0;
  let positions: ReadonlyMap<string, number> | undefined;
  const find = (ends: string): number => {
    scans += 1;
    if (scans <= MAX_SCANS) return rows.indexOf(` ${ends} `);
    // Reverse the rows, so that the first of two rows with the same addresses wins, as in a scan.
    positions ??= new Map([...rows.matchAll(ROW)].reverse().map((row) => [row[1] ?? '', row.index + 1]));
    return positions.get(ends) ?? -1;
  };
  return { ownerOf: (ends) => ownerAt(rows, find(ends), ends) };
}

function ownerAt(rows: string, at: number, ends: string): number | undefined {
  if (at < 0) return undefined;
  const end = rows.indexOf('\n', at);
  const fields = rows
    .slice(at + ends.length + 2, end)
    .trim()
    .split(/\s+/);
  // If a socket has no inode, no process holds the socket any longer. The user that the table shows is then not the
  // socket's owner.
  if (fields[STATE] === CONNECTING || fields[INODE] === '0') return undefined;
  return Number(fields[USER]);
}

async function knowsEveryUser(): Promise<boolean> {
  const map = await promises.readFile('/proc/self/uid_map', 'latin1').catch(() => '');
  return /^\s*0\s+0\s+4294967295\s*$/.test(map);
}

function endText(ip: string, port = 0): SocketEnd {
  const bytes = ipBytes(ip) ?? new Uint8Array(4);
  if (bytes.length === 16 && !isMappedV4(bytes)) return { v4: undefined, v6: tableAddress(bytes, port) };
  const v4 = bytes.subarray(-4);
  const mapped = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, ...v4);
  return { v4: tableAddress(v4, port), v6: tableAddress(mapped, port) };
}

/** Formats an address and port as in the kernel's socket tables. */
export function tableAddress(bytes: Uint8Array, port: number): string {
  return `${kernelHex(bytes)}:${port.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** Formats an IP address as the kernel prints it, with each 32-bit word in the machine's own byte order. */
export function kernelHex(bytes: Uint8Array): string {
  const words = Buffer.from(bytes);
  return (endianness() === 'LE' ? words.swap32() : words).toString('hex').toUpperCase();
}
