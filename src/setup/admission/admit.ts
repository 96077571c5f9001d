// The member's side of an admission. It runs in the command, so an agent neither listens for admissions nor remembers them.

import { createPublicKey, verify } from 'node:crypto';
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { encodeBase64 } from '../../base/base64.ts';
import { usageError } from '../../base/errors.ts';
import { fixable } from '../../base/message.ts';
import { printable } from '../../base/terminal-escape.ts';
import { tryOr } from '../../base/try-or.ts';
import { codeOf } from '../../system/errors.ts';
import { startTimer } from '../../system/timers.ts';
import type { JoinToken } from '../join/token.ts';
import { APPLICANT, bindingOf, OUTCOME, PSK_IDENTITY, receive, send, TLS_OPTIONS } from './channel.ts';
import { codeFor, readCode, sharedKeyOf } from './code.ts';
import { type Application, readAddress } from './command-line.ts';

const MAX_HANDSHAKE_MS = 10_000;
/** Covers the start of the host's service, and its wait for a reserved name. */
const MAX_JOIN_MS = 300_000;
/** The alert for a wrong pre-shared key depends on the version of OpenSSL. */
const WRONG_CODE = /ALERT_(?:ILLEGAL_PARAMETER|DECRYPT_ERROR)$/;
const NOT_SENT = 'The key was not sent.';
const NEW_CODE = "Each run of 'join' prints a new code, which is valid only while that command waits.";

/**
 * Gives the key to the host that has printed this code, and waits until that host has joined. Returns its name.
 * @param readKey called only after the host has proved that the code is its own
 */
export async function admit(
  { address, code: typed }: Application,
  readKey: () => Promise<Pick<JoinToken, 'key' | 'label'>>,
): Promise<string> {
  const code = readCode(typed);
  if (code === undefined)
    throw usageError(`A code has four groups of five digits and letters, as 'join' prints it. ${NOT_SENT}`);
  const socket = dial(address, code);
  const giveUp = (): void => void socket.destroy(new Error('timeout'));
  let timer = startTimer(giveUp, MAX_HANDSHAKE_MS);
  try {
    await shakeHands(socket, address);
    const name = printable(await identify(socket, address, code));
    clearTimeout(timer);
    timer = startTimer(giveUp, MAX_JOIN_MS);
    const { key, label } = await readKey();
    send(socket, { key: encodeBase64(key), label });
    const outcome = await receive(socket, OUTCOME);
    if (outcome === undefined)
      throw fixable(
        `The key was sent to '${name}', but its answer did not arrive, so it may not have joined.`,
        "See the output of 'join' there.",
      );
    if (!outcome.isJoined)
      throw fixable(`'${name}' got the key, but has not joined. ${printable(outcome.error ?? '')}`);
    return name;
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

function dial(address: string, code: string): TLSSocket {
  const socket = connect({
    ...readAddress(address),
    ...TLS_OPTIONS,
    pskCallback: () => ({ identity: PSK_IDENTITY, psk: sharedKeyOf(code) }),
    // No certificate is valid, so only the pre-shared key completes the handshake.
    ca: [],
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  // The next read reports an error.
  return socket.on('error', () => {});
}

async function shakeHands(socket: TLSSocket, address: string): Promise<void> {
  await once(socket, 'connect').catch((error: unknown) => {
    throw unreachable(address, error);
  });
  await once(socket, 'secureConnect').catch((error: unknown) => {
    if (!WRONG_CODE.test(codeOf(error) ?? ''))
      throw fixable(`The program at ${address} is not a waiting 'join'. ${NOT_SENT}`, NEW_CODE);
    throw fixable(`The host at ${address} waits with another code. ${NOT_SENT}`, 'Check the code.', NEW_CODE);
  });
}

/** Returns the name of the host. Throws unless the host holds the key whose fingerprint is the code. */
async function identify(socket: TLSSocket, address: string, code: string): Promise<string> {
  const binding = bindingOf(socket);
  const applicant = await receive(socket, APPLICANT);
  if (applicant === undefined)
    throw fixable(`The host at ${address} has not answered. ${NOT_SENT}`, NEW_CODE);
  const key = Buffer.from(applicant.publicKey, 'base64');
  const signature = Buffer.from(applicant.signature, 'base64');
  const isSigned = (): boolean =>
    verify(null, binding, createPublicKey({ key, type: 'spki', format: 'der' }), signature);
  if (codeFor(key) === code && tryOr(isSigned, false)) return applicant.name;
  throw fixable(
    `The answer from ${address} is not from the host that printed this code, so an attacker may be intercepting the connection. ${NOT_SENT}`,
    "Cancel that host's 'join', and check the address and the network.",
  );
}

function unreachable(address: string, error: unknown): Error {
  const code = codeOf(error);
  if (code === 'ECONNREFUSED')
    return fixable(
      `No host waits at ${address}, or a firewall rejects the connection. ${NOT_SENT}`,
      NEW_CODE,
    );
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return fixable(`Cannot resolve ${address}. ${NOT_SENT}`, "Give the address that 'join' has printed.");
  return fixable(
    `Cannot reach ${address}. ${NOT_SENT}`,
    "Open the gossip port for TCP and UDP in that host's firewall, and repeat this command.",
    "If that host is behind NAT, repeat its 'join' with -advertise ADDRESS.",
  );
}
