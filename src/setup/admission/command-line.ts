// The lines that `join` prints, and that `admit -` reads.

import { isIPv6 } from 'node:net';
import { DEFAULT_BIND_PORT } from '../../agent/config/validate/address.ts';
import { hostPort } from '../../base/address.ts';
import { readPort, splitHostPort } from '../../base/host-port.ts';
import type { Address } from '../../base/machine.ts';
import { plural, shellWord } from '../../base/text.ts';
import { shownCode } from './code.ts';

/** `sudo reeve init && ` */
const INIT = String.raw`sudo \S+ init && `;
/** `sudo reeve admit '[fd00::2]:7950' n17ap-504xc-xz0we-ve6tn` */
const ADMIT = String.raw`sudo \S+ admit '?(?<address>[^\s']+)'? (?<code>\S+)`;
const PRINTED = new RegExp(String.raw`^ +(?:${INIT})?${ADMIT}\s*$`);
/** `Joined the cluster as 'web1'. It has 2 live members.` */
const JOINED = /^Joined the cluster as '(?<name>.+)'\. It has \d+ /;

export interface Application {
  readonly address: string;
  readonly code: string;
}

/** One line even with `init`, because sudo may swallow a second pasted line. */
export function admitCommand(program: string, { address, code }: Application, needsInit: boolean): string {
  const admit = `sudo ${program} admit ${shellWord(address)} ${shownCode(code)}`;
  return needsInit ? `  sudo ${program} init && ${admit}` : `  ${admit}`;
}

/** Returns undefined for any other line of the output of `join`. */
export function readAdmitCommand(line: string): Application | undefined {
  const { address, code } = PRINTED.exec(line)?.groups ?? {};
  return address === undefined || code === undefined ? undefined : { address, code };
}

export function joinedLine(name: string, liveCount: number): string {
  return `Joined the cluster as '${name}'. It has ${plural(liveCount, 'live member')}.`;
}

/** Returns the name of the host that has joined, or undefined for any other line. */
export function readJoinedLine(line: string): string | undefined {
  return JOINED.exec(line)?.groups?.['name'];
}

/** Omits the default port. */
export function shownAddress(address: Address): string {
  return address.port === DEFAULT_BIND_PORT ? address.ip : hostPort(address);
}

/** Splits `HOST`, `HOST:PORT`, `IPV6`, `[IPV6]` or `[IPV6]:PORT`. */
export function readAddress(text: string, defaultPort = DEFAULT_BIND_PORT): { host: string; port: number } {
  if (isIPv6(text)) return { host: text, port: defaultPort };
  const hasPort = text.includes(':') && !text.endsWith(']');
  const { host, port } = splitHostPort(hasPort ? text : `${text}:`);
  return { host, port: readPort(port) || defaultPort };
}
