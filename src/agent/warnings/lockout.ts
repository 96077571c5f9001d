// Predicts whether the next start would lock this host out of its cluster, because it would have other gossip keys.

import { isDeepStrictEqual } from 'node:util';
import type { HealthProblem } from '../../api/health.ts';
import { STOP_AND_START } from '../../api/reload.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import type { AgentConfig } from '../config/config.ts';
import { areNewSeeds } from '../restart/handover.ts';
import { areCompatible, keyringDrift } from './keyring-drift.ts';

type Config = Pick<AgentConfig, 'values' | 'encryptKey'>;

export interface RunningKeys {
  readonly started: Config;
  readonly installed: readonly Uint8Array[];
  /** `absent` means that the host expects other members, but reaches none. */
  readonly peers: 'live' | 'absent' | 'none';
}

export interface Lockout {
  readonly problem: HealthProblem;
  readonly refusesRestart: boolean;
}

const ON_PURPOSE = `if the change is intended, ${STOP_AND_START}`;

const KEY_REMOVED = keyProblem(
  'the configuration no longer has the gossip key that this agent uses, so the next start would lock this host out of its cluster',
  `restore 'encrypt_key', 'encrypt_key_file' or 'keyring_file' ('reeve keys -list' shows the key); ${ON_PURPOSE}`,
);

const KEY_DIFFERS = keyProblem(
  'the configured gossip key is not the key that this agent uses, so the next start may lock this host out of its cluster',
  `configure the key that 'reeve keys -list' shows, preferably in a 'keyring_file', which follows key rotations; ${ON_PURPOSE}`,
);

const KEY_ADDED = keyProblem(
  'the configuration has a gossip key, but the cluster has none, so the next start would lock this host out of its cluster',
  `remove the key, and encrypt the running cluster as in docs/encryption.md; ${ON_PURPOSE}`,
);

function keyProblem(text: string, next: string): HealthProblem {
  return { what: 'key', severity: 'warning', text, next };
}

export function lockoutOf({ started, installed, peers }: RunningKeys, next: Config): Lockout | undefined {
  const { values, encryptKey } = next;
  // A host that reaches no peer may need the other key to return. A host with new join addresses moves on purpose.
  const staysInCluster = peers === 'live' && !areNewSeeds(next, started);
  if (installed.length === 0) {
    const rejectsPlaintext = values.gossip_verify_incoming || values.gossip_verify_outgoing;
    const isCutOff = hasGossipKey(next) && rejectsPlaintext && staysInCluster;
    return isCutOff ? { problem: KEY_ADDED, refusesRestart: true } : undefined;
  }
  if (values.keyring_file !== '') {
    const [problem] = keyringDrift(values.keyring_file, { installedKeys: () => installed });
    return problem && { problem, refusesRestart: staysInCluster };
  }
  if (encryptKey === undefined) return { problem: KEY_REMOVED, refusesRestart: peers !== 'none' };
  if (areCompatible([encryptKey], installed)) return undefined;
  // While the setting is unchanged, a restart passes the installed keys on.
  const isEdited = !isDeepStrictEqual(encryptKey, started.encryptKey);
  return { problem: KEY_DIFFERS, refusesRestart: isEdited && staysInCluster };
}
