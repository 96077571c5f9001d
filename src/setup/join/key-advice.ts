// Tells a host whose key or label does not fit a cluster how to get in. The way depends on the host's history, and the advice
// must work at the first attempt, because a later refusal may come only after a whole admission.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { ALLOW_PLAIN, PLAIN_FILE } from '../../base/plain-file.ts';
import { type AgentState, addressOf, type Host } from '../host/host.ts';
import { hasLeft, hasSavedPeers, isClosed, savedPeers } from '../host/saved-state.ts';
import { keySetting } from '../plan/replace-key.ts';

const TIMEOUT = '-timeout 10m';

export interface History {
  /** `fixed` is a key that `join` cannot replace, because it is not in a keyring file. */
  readonly key: 'none' | 'keyring' | 'fixed';
  /** Where the configuration sets the key. */
  readonly keySetting: string;
  /** The cluster that the host is a member of: the one to join, another one, or none. */
  readonly cluster: 'same' | 'other' | 'none';
  readonly hasLivePeer: boolean;
  readonly hasLeft: boolean;
  readonly isClosed: boolean;
  readonly isRunning: boolean;
}

/** The fix for each kind of cluster. Undefined if the host should keep its cluster, and the other side must change. */
export interface KeyAdvice {
  readonly encrypted: string;
  /** For a member that closes the connection, as one with another label does. */
  readonly labelled: string;
  readonly closed: string | undefined;
  readonly plain: string | undefined;
  readonly hasKey: boolean;
}

/** @param isOwnCluster whether the cluster to join is the one that the host's peers belong to */
export function historyOf(host: Host, agent: AgentState | undefined, isOwnCluster: boolean): History {
  const { config, launch } = host;
  const isFixed = config.encryptKey !== undefined || launch.hasHiddenKey;
  // A purge deletes the keyring, but not the file that names it.
  const { keyring_file: file } = config.values;
  const hasKeyring = file !== '' && existsSync(resolve(launch.workingDirectory, file));
  const ownKey = hasKeyring || (agent?.keys.length ?? 0) > 0 ? 'keyring' : 'none';
  const hasLivePeer = agent?.peers.some(({ status }) => status === 'alive') === true;
  // A closed host has lost its key, and any cluster's key restores it.
  const isMember = hasLivePeer || (hasPeers(host, agent) && !isClosed(host));
  const cluster = isOwnCluster ? 'same' : 'other';
  return {
    key: isFixed ? 'fixed' : ownKey,
    keySetting: keySetting(host),
    cluster: isMember ? cluster : 'none',
    hasLivePeer,
    hasLeft: hasLeft(host),
    isClosed: isClosed(host),
    isRunning: agent !== undefined,
  };
}

export function hasPeers(host: Host, agent: AgentState | undefined): boolean {
  return (agent?.peers.length ?? 0) > 0 || hasSavedPeers(host);
}

/** The advice for `join ADDRESS`. Without the key, only the addresses show whether the cluster is the host's own. */
export function addressAdvice(host: Host, agent: AgentState | undefined, ips: readonly string[]): KeyAdvice {
  const peers = [...(agent?.peers.map(addressOf) ?? []), ...savedPeers(host)];
  const isOwnCluster = peers.some(({ ip }) => ips.includes(ip));
  return adviceFor(historyOf(host, agent, isOwnCluster));
}

export function adviceFor(history: History): KeyAdvice {
  const { cluster, key, hasLivePeer } = history;
  const init = "run 'sudo reeve init' there";
  const removeKey = [...leaveSteps(history), `remove ${history.keySetting}`, `run '${ALLOW_PLAIN}'`];
  // A host that allows a plain cluster waits only for a member that is known to encrypt.
  const close = key === 'none' && !history.isClosed ? [`run 'sudo rm -f ${PLAIN_FILE}'`] : [];
  const mayMove = !hasLivePeer && cluster !== 'same';
  return {
    hasKey: key !== 'none',
    // A host with a live peer cannot give up its gossip port for an admission.
    encrypted:
      hasLivePeer && cluster === 'same' && key === 'keyring'
        ? "To return after a missed key rotation, give the output of 'sudo reeve token -q' on a current member to 'sudo reeve join -force -' here."
        : keyFix(history, [], [TIMEOUT]),
    labelled: keyFix(history, close, [TIMEOUT], 'To join another, encrypted cluster there'),
    closed: mayMove ? keyFix(history, [init], [TIMEOUT], 'To start an encrypted cluster') : undefined,
    plain:
      mayMove && key !== 'none'
        ? sentence('To join it without encryption', removeKey, ['-new-cluster'])
        : undefined,
  };
}

/** The fix for a host that refuses a token, because it has another key. */
export function tokenAdvice(history: History): string {
  return keyFix(history, [], []);
}

function keyFix(history: History, first: readonly string[], more: readonly string[], goal?: string): string {
  const { key, cluster, isRunning } = history;
  const steps = [...first, ...leaveSteps(history)];
  if (key === 'fixed') steps.push(`remove ${history.keySetting}`);
  if (key === 'fixed' && cluster === 'same' && isRunning) steps.push("run 'sudo systemctl stop reeve'");
  if (cluster === 'same' && key !== 'none') {
    const force = key === 'keyring' ? ['-force'] : [];
    return sentence(goal ?? 'To return after a missed key rotation', steps, [...force, ...more]);
  }
  if (key === 'none' && cluster === 'none' && !history.hasLeft)
    return sentence(goal ?? 'To have a member admit this host', steps, more);
  const move = "To join that cluster, and drop this host's former key and cluster settings";
  return sentence(goal ?? move, steps, ['-new-cluster', ...more]);
}

function leaveSteps({ cluster, key, hasLivePeer, isRunning }: History): string[] {
  // A plain member cannot have missed a rotation, so it must leave even if it knows the address.
  if (cluster === 'none' || (cluster === 'same' && key !== 'none')) return [];
  const leave = `run 'sudo reeve leave'${hasLivePeer ? '' : ' (ignore it if no member confirms that)'}`;
  return isRunning ? [leave] : ["run 'sudo systemctl start reeve'", leave];
}

function sentence(goal: string, steps: readonly string[], flags: readonly string[]): string {
  const repeat = `repeat this command${flags.length === 0 ? '' : ` with ${flags.join(' ')}`}`;
  return `${[goal, ...steps].join(', ')}, ${steps.length === 0 ? '' : 'and '}${repeat}.`;
}
