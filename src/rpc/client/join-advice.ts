/** Pairs of a join error message and advice. Messages are in lower case because capitalization varies by version. */
const ADVICE: readonly (readonly [text: string, advice: string])[] = [
  [
    'connection refused',
    'Nothing listens on that port: start the agent there, or specify its gossip port (host:port).',
  ],
  [
    'i/o timeout',
    'That host does not answer: is it up, and does every firewall on the way let TCP through to the gossip port?',
  ],
  ['no route to host', 'That host cannot be reached: check its address, the routes, and whether it is up.'],
  ['network is unreachable', 'This host has no route to that network: check the address and the routes.'],
  ['no such host', 'That name has no address: check its spelling and the name servers of this host.'],
  [
    'have different encrypt keys',
    'Give this agent a key of that cluster, with encrypt_key or its keyring file; reeve keys -list shows them there.',
  ],
  [
    'the peer has an encrypt key and this node has none',
    'Start this agent with the key of that cluster: -encrypt, encrypt_key_file or -keyring-file.',
  ],
  [
    'this node has an encrypt key and the peer has none',
    'Start that agent with the same key, or this one without; docs/encryption.md explains how to migrate a whole cluster.',
  ],
  [
    'cluster label may differ',
    'Give both agents the same -label, and check that the port is the gossip port (7946 by default).',
  ],
  [
    'is incompatible: [',
    'Give the agent named there a -protocol within that range, or update the older agents.',
  ],
];

/** Advice for a join that failed with this error message, one line per step. */
export function joinAdvice(text: string): readonly string[] {
  const lower = text.toLowerCase();
  return ADVICE.filter(([words]) => lower.includes(words)).map(([, advice]) => advice);
}
