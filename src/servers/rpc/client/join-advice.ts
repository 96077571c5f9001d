import { MISMATCH_TEXTS } from '../../../base/key-mismatch.ts';

/**
 * Each pair holds a join error message and the advice for that error. The messages are in lower case because their
 * capitalization varies by version.
 */
const ADVICE: readonly (readonly [text: string, advice: string])[] = [
  [
    'connection refused',
    'Nothing listens on that port: start the agent there, or give its gossip port as HOST:PORT.',
  ],
  [
    'i/o timeout',
    'The target host does not answer: check that it is up, and that firewalls allow its gossip port.',
  ],
  [
    'no route to host',
    'The target host cannot be reached: check the address, the routes, and whether the host is up.',
  ],
  [
    'network is unreachable',
    'This host has no route to the target network: check the address and the routes.',
  ],
  ['no such host', 'The host name cannot be resolved: check the spelling and the name servers of this host.'],
  [
    MISMATCH_TEXTS['different-keys'],
    "Give this agent a key of the target cluster, with encrypt_key or the keyring file. To see the keys, run reeve keys -list on a member of that cluster. If the reeve service missed a key rotation, run 'sudo reeve join -force -timeout 10m ADDRESS' instead, and have a member admit it.",
  ],
  [
    MISMATCH_TEXTS['own-key-missing'],
    "Join with the token that 'reeve token' prints there, or start this agent with -encrypt=KEY. On a host with the reeve service, run 'sudo reeve join -timeout 10m ADDRESS' instead, and have a member admit it.",
  ],
  [
    MISMATCH_TEXTS['peer-has-no-key'],
    'Start the peer with the same key, or start this agent without a key; docs/encryption.md explains how to migrate a whole cluster.',
  ],
  [
    MISMATCH_TEXTS.label,
    'Give both agents the same -label, and check that the port is the gossip port (7946 by default).',
  ],
  ['invalid msgtype', 'That port has another protocol, such as HTTP: use the gossip port (7946 by default).'],
];

/** memberlist's error. Captures the word `delegate`, the version in use, and the range that every member supports. */
const INCOMPATIBLE = /(delegate )?protocol version \((\d+)\) is incompatible: \[(\d+), (\d+)\]/g;

const SET_PROTOCOL =
  'On the agent named in the error, set -protocol to a version within the range shown, or update the older agents.';
const OTHER_PROGRAM =
  "That port belongs to another program that uses memberlist, such as Docker Swarm, MetalLB or Loki: give the agent's own gossip port as HOST:PORT. If both programs need one host, move the agent to another port with -bind.";

/** Advice for a join that failed with this error message, one line per step. */
export function joinAdvice(text: string): readonly string[] {
  const lower = text.toLowerCase();
  const advice = ADVICE.filter(([words]) => lower.includes(words)).map(([, step]) => step);
  return [...advice, ...new Set([...lower.matchAll(INCOMPATIBLE)].map(versionAdvice))];
}

/**
 * `-protocol` helps only if it can lower the delegate's version into a common range. Other programs leave that version
 * below Serf's range, usually at 0.
 */
function versionAdvice([, delegate, version, low, high]: RegExpMatchArray): string {
  const canLower = Number(low) <= Number(high) && Number(high) < Number(version);
  return delegate !== undefined && canLower ? SET_PROTOCOL : OTHER_PROGRAM;
}
