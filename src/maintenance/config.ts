import { type KeySpec, SWITCH } from '../base/config-spec.ts';

export const MAINTENANCE_KEYS = {
  remote_maint: {
    ...SWITCH,
    own: true,
    reloadable: true,
    doc: 'Let every other member begin and end the maintenance of this node (`reeve maint on -node=…`).',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
