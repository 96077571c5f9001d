import { type KeySpec, NUMBER, PERIOD } from '../base/config-spec.ts';

const DAY = 24 * 60 * 60 * 1_000;

export const HISTORY_KEYS = {
  history_size: {
    ...NUMBER,
    default: 20_000,
    own: true,
    doc: 'Entries kept of what this node saw (`reeve history`), 100000 at most; the oldest of each kind go first.',
  },
  history_age: {
    ...PERIOD,
    default: 30 * DAY,
    own: true,
    doc: 'Older entries of the history are forgotten.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
