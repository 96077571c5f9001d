/**
 * The causes of a failed join that concern the key or the label. Serf's reply to `join` has only a text, so the clients of
 * every release recognize a cause by these words.
 */
export const MISMATCH_TEXTS = {
  'different-keys': 'the two nodes have different encrypt keys',
  'peer-has-no-key': 'this node has an encrypt key and the peer has none',
  'own-key-missing': 'the peer has an encrypt key and this node has none',
  // A peer rejects a connection by closing it. If the peer left data unread, this node sees a reset instead of EOF.
  label: 'the cluster label may differ between the two agents, or the port is not a gossip port',
} as const;
