import type { FlagTable, FlagValues, RPC_FLAGS } from '../../flags.ts';
import { RECIPE_FLAGS } from '../recipe/flags.ts';

/** The flags that `init` and `join TOKEN` share. */
export const SETUP_FLAGS = {
  tag: {
    type: 'array',
    value: 'key=value',
    describe: "Save a tag of this host in the agent's configuration. May be repeated.",
  },
  'config-dir': {
    ...RECIPE_FLAGS['config-dir'],
    ifEmpty: 'The value of -config-dir is empty; give a directory',
  },
} as const satisfies FlagTable;

export type SetupFlags = FlagValues<typeof SETUP_FLAGS & typeof RPC_FLAGS>;
