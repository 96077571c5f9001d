// The packaged service gossips without a key only if this file exists. Without either, the service is closed.
// Any other agent refuses to start instead.

export const PLAIN_FILE = '/etc/reeve/plain';
/** With the value 1, this variable acts like the file, except in the packaged service. */
export const PLAIN_VARIABLE = 'REEVE_PLAIN';
export const ALLOW_PLAIN = `sudo touch ${PLAIN_FILE}`;

/** The state of a closed host, and its consequence. */
export const CLOSED_PROBLEM = `this host has neither a gossip key nor ${PLAIN_FILE}, so it refuses all gossip and stays alone`;

export const CLOSED_FIX = `run 'sudo reeve init' on the first host, and 'sudo reeve join ADDRESS' on the others; for a cluster without encryption, run '${ALLOW_PLAIN}'`;
