import { type KeySpec, SWITCH, SWITCHED_ON } from '../../base/config-spec.ts';

export const MAINTENANCE_KEYS = {
  remote_maint: {
    ...SWITCH,
    own: true,
    reloadable: true,
    doc: 'Allow any other member to turn maintenance on or off for this node (`reeve maint on -node=…`).',
  },
  drain_on_shutdown: {
    ...SWITCHED_ON,
    own: true,
    reloadable: true,
    doc: 'Drain this host for up to 20 s when it powers off or reboots. This needs `reeve-drain.service`, which the packages install.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
