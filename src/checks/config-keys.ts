import { type KeySpec, SWITCH } from '../base/config-spec.ts';
import { CHECK_KEYS } from './config.ts';

/** Keys about whether this node is in service. */
export const SERVICE_KEYS = {
  ...CHECK_KEYS,
  remote_maint: {
    ...SWITCH,
    own: true,
    reloadable: true,
    doc: 'Let every other member begin and end the maintenance of this node (`reeve maint on -node=…`).',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
