import { type KeySpec, SWITCH } from '../../base/config-spec.ts';

export const REMOTE_KEYS = {
  remote_admin: {
    ...SWITCH,
    merge: 'last',
    own: true,
    reloadable: true,
    doc: "Allow every member to reload this agent, dismiss its lost events, read its handlers' output and payloads, and compare its commands and private files. This needs a gossip key; see [security.md](security.md#commands-for-other-hosts).",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export interface RemoteConfig {
  readonly values: { readonly remote_admin: boolean; readonly gossip_verify_incoming: boolean };
}
