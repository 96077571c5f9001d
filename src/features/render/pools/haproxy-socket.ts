// Reads the states of a backend's servers from HAProxy's socket.

import { connect } from 'node:net';
import { hostPort } from '../../../base/address.ts';
import type { HaproxyState, HaproxyStates } from '../../../feature-api/pools.ts';

const SOCKET_TIMEOUT_MS = 500;
const MAX_RESPONSE_CHARS = 1 << 22;

/** The columns of `show servers state`. */
const COLUMN = { address: 4, operation: 5, admin: 6, weight: 7, result: 11, check: 13, port: 18 };
const OPERATION = { starting: 1, running: 2 };
/** `withdrawn` is `http-check disable-on-404`, with which an application takes itself out of service. */
const RESULT = { failed: 2, passed: 3, withdrawn: 4 };
/** The bit of `admin` that only records the word `disabled` in the file. */
const CONFIGURED_MAINTENANCE = 4;
const CHECK_ENABLED = 4;

/** The map is empty if the socket does not answer. */
export function readHaproxyStates(path: string, backend: string): Promise<HaproxyStates> {
  const { promise, resolve } = Promise.withResolvers<HaproxyStates>();
  const socket = connect({ path, timeout: SOCKET_TIMEOUT_MS }).setEncoding('latin1');
  let text = '';
  socket.on('data', (part: string) => {
    text += part;
    if (text.length > MAX_RESPONSE_CHARS) socket.destroy();
  });
  socket.on('timeout', () => socket.destroy()).on('error', () => undefined);
  socket.on('close', () => resolve(haproxyStatesIn(text)));
  socket.write(`show servers state ${backend}\n`);
  return promise;
}

export function haproxyStatesIn(response: string): HaproxyStates {
  const states = new Map<string, HaproxyState>();
  for (const words of response.split('\n').map((line) => line.split(' '))) {
    if (words.length <= COLUMN.port || words[0] === '#') continue;
    const endpoint = hostPort({ ip: words[COLUMN.address] ?? '', port: Number(words[COLUMN.port]) });
    // A server that the socket script has removed may have the address of a listed one.
    if ((states.get(endpoint) ?? 'off') === 'off') states.set(endpoint, stateOf(words));
  }
  return states;
}

function stateOf(words: readonly string[]): HaproxyState {
  const read = (column: keyof typeof COLUMN): number => Number(words[COLUMN[column]]);
  const result = read('result');
  const isDisabled = (read('admin') & ~CONFIGURED_MAINTENANCE) !== 0 || read('weight') === 0;
  if (isDisabled || result === RESULT.withdrawn) return 'off';
  if (!Object.values(OPERATION).includes(read('operation')))
    return result === RESULT.failed ? 'down' : 'rising';
  const hasCheck = (read('check') & CHECK_ENABLED) !== 0;
  return !hasCheck || result === RESULT.failed || result === RESULT.passed ? 'up' : 'unchecked';
}
