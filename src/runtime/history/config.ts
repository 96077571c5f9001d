import { type KeySpec, NUMBER, PERIOD } from '../../base/config-spec.ts';

const DAY = 24 * 60 * 60 * 1_000;

export const HISTORY_KEYS = {
  history_size: {
    ...NUMBER,
    default: 20_000,
    own: true,
    doc: "Maximum number of entries in this node's history (`reeve history`), up to 100000. Each kind of entry has its own share of this limit. When a share is full, its oldest entries are dropped first.",
  },
  history_age: {
    ...PERIOD,
    default: 30 * DAY,
    own: true,
    doc: 'Maximum age of history entries.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
