import { type FlagTable, FORMAT_FLAGS } from '../../flags.ts';

/** The configuration directory of the packaged systemd unit. */
export const DEFAULT_CONFIG_DIR = '/etc/reeve';

/** The flags of every recipe command. */
export const RECIPE_FLAGS = {
  'config-dir': {
    type: 'string',
    value: 'path',
    offer: 'directories',
    default: DEFAULT_CONFIG_DIR,
    describe: `The configuration directory of the agent. Default: ${DEFAULT_CONFIG_DIR}.`,
  },
  ...FORMAT_FLAGS,
} as const satisfies FlagTable;
