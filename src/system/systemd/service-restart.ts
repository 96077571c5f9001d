/** The files of `reeve restart -service`. They are outside the unit's runtime directory, which systemd removes on stop. */
export const RELAY_DIRECTORY = '/run/reeve-restart';

/** The sockets through which the old agent delivers its state, and the new agent fetches it. Other releases use them. */
export const RELAY_SOCKETS = {
  old: `${RELAY_DIRECTORY}/old.sock`,
  new: `${RELAY_DIRECTORY}/new.sock`,
} as const;
