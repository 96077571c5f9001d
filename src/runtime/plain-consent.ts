// Without a key, any host that reaches a node can join its cluster. A node therefore listens beyond loopback only on request.

import { ipBytes, ipText, isLoopbackIp } from '../base/address.ts';
import { FixableError } from '../base/message.ts';
import { PLAIN_FILE, PLAIN_VARIABLE } from '../base/plain-file.ts';
import type { Environment } from '../system/programs/run-program.ts';
import {
  CREATE_PLAIN_FILE,
  DEFAULT_CONFIG_DIR,
  hasPlainFile,
  isPlainFileHidden,
} from '../system/systemd/installed-unit.ts';

const HIDDEN_FILE = `This user cannot see whether ${PLAIN_FILE} exists. To allow that, run 'sudo chmod go+x ${DEFAULT_CONFIG_DIR}'.`;

const REMEDIES = {
  agent: [
    "To encrypt, give every member the key from 'reeve keygen' with -encrypt-key-file, or set REEVE_JOIN_TOKEN.",
    `To allow a plain cluster without encryption, run '${CREATE_PLAIN_FILE}', or start the agent with ${PLAIN_VARIABLE}=1.`,
    'For a trial on this machine only, add -bind=127.0.0.1.',
  ],
  // A restart keeps the flags and the variables, and a key on this host alone would take it out of its cluster.
  restart: [
    `To stay in a plain cluster without encryption, run '${CREATE_PLAIN_FILE}'.`,
    `${PLAIN_VARIABLE}=1 also allows that, but only after a stop and a start, because 'reeve restart' keeps the environment.`,
  ],
  node: [
    "To encrypt, pass the cluster's key in the option 'keys'.",
    `To allow a plain cluster without encryption, pass 'plain: true', set ${PLAIN_VARIABLE}=1, or run '${CREATE_PLAIN_FILE}'.`,
    'For a trial on this machine only, bind 127.0.0.1.',
  ],
} as const;

type Kind = keyof typeof REMEDIES;

/**
 * For an agent, or a node of the library, that has no key.
 *
 * @throws CodedError `ERR_NO_GOSSIP_KEY` unless it binds a loopback address, or the operator allows a plain cluster
 */
export function requirePlainConsent(kind: Kind, bindIp: string, env: Environment): void {
  const refusal = plainRefusal(kind, bindIp, env);
  if (refusal !== undefined) throw refusal;
}

/** Returns the error that `requirePlainConsent` would throw. */
export function plainRefusal(kind: Kind, bindIp: string, env: Environment): FixableError | undefined {
  const bytes = ipBytes(bindIp);
  const ip = (bytes && ipText(bytes)) ?? bindIp;
  if (isLoopbackIp(ip) || env[PLAIN_VARIABLE] === '1' || hasPlainFile()) return undefined;
  return new FixableError('ERR_NO_GOSSIP_KEY', [
    `The ${kind === 'node' ? 'node' : 'agent'} does not start, because it has no gossip key and would listen on ${ip}. Any host that reaches it could join its cluster and send it events.`,
    ...REMEDIES[kind],
    ...(isPlainFileHidden() ? [HIDDEN_FILE] : []),
  ]);
}
