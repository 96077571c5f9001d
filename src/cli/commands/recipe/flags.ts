import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import { type FlagTable, FORMAT_FLAGS } from '../../flags.ts';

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
