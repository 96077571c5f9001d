import type { FlagTable } from '../flags.ts';
import { RECIPE_FLAGS } from './recipe/flags.ts';

/** The flags that `init` and `join` share. */
export const SETUP_FLAGS = {
  tag: {
    type: 'array',
    value: 'key=value',
    describe: "Save a tag of this host in the agent's configuration. May be repeated.",
  },
  iface: {
    type: 'string',
    value: 'name',
    ifEmpty: 'The value of -iface is empty; give the name of a network interface',
    describe: 'Save this network interface as the one that the agent uses.',
  },
  advertise: {
    type: 'string',
    value: 'addr',
    ifEmpty: 'The value of -advertise is empty; give an address',
    describe: 'Save this address as the one at which other members reach this host.',
  },
  'config-dir': {
    ...RECIPE_FLAGS['config-dir'],
    ifEmpty: 'The value of -config-dir is empty; give a directory',
  },
} as const satisfies FlagTable;
