// What `init` and `join` do about the cluster that a host has left.

import { existsSync, lstatSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { systemHost } from '../../agent/config/host.ts';
import { FRAGMENT_NAME } from '../../agent/config/saved-join.ts';
import { PEERS_FILE } from '../../agent/state/saved-peers.ts';
import { equalBytes } from '../../base/bytes.ts';
import { listed } from '../../base/format.ts';
import { fixable, type Message, warn } from '../../base/message.ts';
import { printable } from '../../base/terminal-escape.ts';
import { shellWord } from '../../base/text.ts';
import { tryOr } from '../../base/try-or.ts';
import { DUTIES_FILE } from '../../features/duties/state.ts';
import { CATCH_UP_FILE } from '../../features/jobs/catch-up/file.ts';
import { SETTINGS_FILE } from '../../features/settings/store.ts';
import { explained } from '../../servers/rpc/client/advice.ts';
import { systemText } from '../../system/errors.ts';
import { removeFile } from '../../system/files/files.ts';
import { DEFAULT_CONFIG_DIR, START_SERVICE } from '../../system/systemd/installed-unit.ts';
import type { SetupContext } from '../context.ts';
import type { Facts } from '../host/facts.ts';
import { type AgentState, awaitExit, connectTo, type Host } from '../host/host.ts';
import {
  hasFormerCluster,
  hasLeft,
  hasSavedPeers,
  savedPeers,
  setAsidePeerFiles,
  statePath,
} from '../host/saved-state.ts';
import { hasPeers } from '../join/key-advice.ts';
import { entriesOf, fileEntries, JOIN_KEYS, leadsToCluster, literalAddress } from '../plan/join-addresses.ts';
import { isSameCluster, keySetting, keysOf } from '../plan/replace-key.ts';
import type { SetupRequest } from '../request.ts';
import { releaseFormerServers } from './former-servers.ts';

/** The warning of a plain `init` on a host that has left an encrypted cluster, or was renamed or cloned. */
export function formerKeyWarning(
  host: Host,
  request: SetupRequest,
  { program }: SetupContext,
): Message | undefined {
  const { config, launch, directory } = host;
  const hasKey = config.encryptKey !== undefined || config.values.keyring_file !== '' || launch.hasHiddenKey;
  if (!hasKey || !hasFormerCluster(host)) return undefined;
  const reeve = launch.isService ? `sudo ${program}` : program;
  const rejoins = JOIN_KEYS.some((key) => config.values[key].length > 0);
  const blockers = foreignSettings(host, request);
  const first = [
    ...(rejoins ? [`If the host has rejoined through its join addresses, first run '${reeve} leave'.`] : []),
    ...(blockers.length > 0
      ? [`Before you start a separate cluster, remove ${blockers.join(' and ')}.`]
      : []),
  ];
  const where = directory === DEFAULT_CONFIG_DIR ? '' : ` -config-dir=${shellWord(directory)}`;
  return [
    "this host has left a cluster, by a leave or a new name, but keeps that cluster's gossip key. Clusters with one key can merge, and then overwrite each other's settings.",
    ...first,
    `To start a separate cluster with a new key and no old settings, run: ${reeve} init -new-cluster${where}`,
  ];
}

/**
 * True if `-force` must act like `-new-cluster`. A cluster forgets a host that has left, and has never known a host that ran
 * `init` by mistake, so neither can show that it belongs there. Neither has peers or settings of its own to lose.
 */
export function startsAfresh(facts: Facts, request: SetupRequest): boolean {
  if (request.mode !== 'token' || !request.force) return false;
  const { host, agent } = facts;
  const hasOtherKey = keysOf(facts).some((key) => !equalBytes(key, request.token.key));
  if (!hasOtherKey || hasPeers(host, agent) || isSameCluster(facts, request.answer)) return false;
  return hasLeft(host) || !existsSync(statePath(host, SETTINGS_FILE) ?? '');
}

/** Throws if `-new-cluster` would take a member out of its cluster. */
function refuseMember(host: Host, agent: AgentState | undefined): void {
  const peers = [...(agent?.peers ?? []), ...(hasSavedPeers(host) ? savedPeers(host) : [])];
  if (peers.length > 0) {
    const start = agent === undefined ? 'start its agent and ' : '';
    throw fixable(
      `This host is still a member of a cluster with ${printable(listed([...new Set(peers.map(({ name }) => name))]))}, so nothing was changed.`,
      `To take it out of that cluster, ${start}run 'reeve leave'.`,
      'Then repeat this command.',
    );
  }
}

/** Throws if `-new-cluster` would take a member out of its cluster, or could not separate the host from it. */
export function refuseNewCluster(host: Host, agent: AgentState | undefined, request: SetupRequest): void {
  refuseMember(host, agent);
  // A service's own user may be able to edit the configuration, and must not choose what root deletes.
  const { user } = host.launch;
  const uid = user === '' ? 0 : systemHost.user(user)?.uid;
  const foreign = uid && clusterFiles(host).find((path) => lstatSync(path).uid !== uid);
  if (foreign)
    throw fixable(
      `${printable(foreign)} does not belong to the service's user '${user}', so nothing was changed.`,
      "If it is the agent's file, delete it, and repeat this command.",
      "Otherwise, correct 'snapshot_path' or 'state_dir'.",
    );
  refuseBlockers(foreignSettings(host, request));
}

/**
 * Applies the refusals of `-new-cluster` before an admission. Without the key, nothing shows whether an IP address is a
 * member's, so those addresses only get a warning, which the operator can act on during the wait.
 *
 * @param entries the join addresses on the command line
 */
export function checkBeforeAdmission(
  host: Host,
  agent: AgentState | undefined,
  entries: readonly string[],
  context: SetupContext,
): void {
  refuseMember(host, agent);
  const isGiven = (entry: string): boolean => entries.includes(entry);
  refuseBlockers(
    foreignAddresses(host, (entry) => isGiven(entry) || literalAddress(entry, host) !== undefined),
  );
  const given = entries.map((entry) => literalAddress(entry, host) ?? entry);
  const doubtful = foreignAddresses(host, (entry) => given.includes(literalAddress(entry, host) ?? entry));
  if (doubtful.length === 0) return;
  warn(
    context,
    `the join fails unless every address in ${doubtful.join(' and ')} belongs to a member of the new cluster.`,
    'Remove any other address before you admit this host.',
  );
}

function refuseBlockers(blockers: readonly string[]): void {
  if (blockers.length === 0) return;
  throw fixable(
    "The configuration still has the former cluster's key or addresses, so nothing was changed.",
    `Remove ${blockers.join(' and ')}, and repeat this command.`,
  );
}

/** Names the former cluster's key and join addresses that come from the operator's own files, flags or variables. */
function foreignSettings(host: Host, request: SetupRequest): string[] {
  const addresses = foreignAddresses(
    host,
    (entry) => request.mode !== 'init' && leadsToCluster(entry, host, request),
  );
  return hasForeignKey(host, request) ? [keySetting(host), ...addresses] : addresses;
}

function foreignAddresses(host: Host, isCurrent: (entry: string) => boolean): string[] {
  const fragment = join(host.directory, FRAGMENT_NAME);
  return JOIN_KEYS.flatMap((key) => {
    const current = fileEntries(host, key).filter(({ value }) => entriesOf(value).every(isCurrent));
    return (host.config.merged.origins.get(key) ?? [])
      .filter(({ source, at }) => source !== 'default' && !at.startsWith(`${fragment}:`))
      .filter(({ at }) => !current.some((entry) => entry.at === at))
      .map(({ at }) => `the setting '${key}' (${at})`);
  });
}

function hasForeignKey({ config: { encryptKey }, launch }: Host, request: SetupRequest): boolean {
  if (request.mode === 'address') return false;
  if (encryptKey === undefined) return launch.hasHiddenKey;
  return request.mode === 'init' || !equalBytes(encryptKey, request.token.key);
}

/** Throws if a stopped agent has left. An address alone does not say whether the host returns or moves. */
export function refuseAfterLeave(host: Host): void {
  if (!hasLeft(host)) return;
  throw fixable(
    'This host has left its cluster, and its agent is stopped. Nothing was changed.',
    `To return to the old cluster, run '${START_SERVICE} && sudo reeve join ADDRESS'.`,
    'To move to another cluster and drop the old settings, repeat this command with -new-cluster.',
  );
}

/** Lets a stopped agent that has left use its saved join addresses again, because no command will join it after its start. */
export async function forgetLeave(host: Host): Promise<void> {
  const path = statePath(host, PEERS_FILE);
  if (path !== undefined && hasLeft(host)) await deleteStateFile(path);
}

async function deleteStateFile(path: string): Promise<void> {
  await removeFile(path).catch((error: unknown) => {
    throw fixable(`Cannot delete ${path}: ${systemText(error)}.`, 'Fix the cause, and repeat this command.');
  });
}

/** Stops an agent that has no peers, and that systemd does not run. */
export async function stopAgent(host: Host): Promise<void> {
  const client = await connectTo(host);
  if (client === undefined) return;
  await explained('Error stopping the agent', client.leave()).finally(() => client.close());
  await awaitExit(host);
}

function clusterFiles(host: Host): string[] {
  const state = [SETTINGS_FILE, CATCH_UP_FILE, DUTIES_FILE, ...setAsidePeerFiles(host), PEERS_FILE].flatMap(
    (file) => statePath(host, file) ?? [],
  );
  const snapshot = resolve(host.launch.workingDirectory, host.config.snapshotPath);
  return [snapshot, ...state].filter((path) => tryOr(() => statSync(path).isFile(), false));
}

/**
 * Deletes the peers and the settings of a stopped agent, its last deploy, and the members that its duties count.
 * Its handlers keep their record, and so remove the old members.
 */
export async function forgetCluster(host: Host, context: SetupContext): Promise<void> {
  const { out } = context;
  await releaseFormerServers(host, context);
  for (const path of clusterFiles(host)) {
    await deleteStateFile(path);
    out.line(`Deleted ${path}`);
  }
  if (host.config.values.state_dir === '')
    warn(
      context,
      'the configuration names no state directory, so the new cluster may get the old settings.',
      `If you start the agent with -state-dir, first delete ${SETTINGS_FILE} there.`,
    );
}
