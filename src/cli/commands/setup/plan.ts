import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { systemHost } from '../../../agent/config/host.ts';
import { readConfiguration } from '../../../agent/config/load.ts';
import { startErrors } from '../../../agent/inspect/start-errors.ts';
import { hostPort } from '../../../base/address.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { readKeyringFile } from '../../../config/keyring-file.ts';
import { decodeText } from '../../../system/decode-text.ts';
import { failure } from '../../command.ts';
import { type JoinToken, MIGRATION } from '../../join-token.ts';
import { type AgentState, type Host, invalidConfig } from './host.ts';

/** Decides which files `init` and `join TOKEN` write, or why they refuse. */

const FRAGMENT_NAME = 'cluster.json';
/** The keyring is in the configuration directory, which the unit may write to and which a purge leaves in place. */
const KEYRING_NAME = 'keyring';
/** The key size for AES-256. */
const KEY_BYTES = 32;

export interface Wish {
  /** Absent for `init`. */
  readonly token?: JoinToken;
  readonly tags: ReadonlyMap<string, string>;
  /** If false or absent, the host keeps its current setting. */
  readonly ephemeral?: boolean;
}

/** The files to write. A file that is already correct is undefined. */
export interface Plan {
  readonly keyring: { readonly path: string; readonly keys: readonly Uint8Array[] } | undefined;
  readonly fragment: { readonly path: string; readonly text: string } | undefined;
}

export async function planSetup(host: Host, agent: AgentState | undefined, wish: Wish): Promise<Plan> {
  const { directory, config, launch } = host;
  const { token, tags } = wish;
  const { keyring_file: configured } = config.values;
  const usesKeyring = config.encryptKey === undefined && !launch.hasHiddenKey;
  const keyringPath = resolve(launch.workingDirectory, configured || join(directory, KEYRING_NAME));
  // A keyring that the configuration does not name yet, as after an interrupted run, counts too.
  const saved = usesKeyring && existsSync(keyringPath) ? readKeyringFile(keyringPath) : undefined;
  if (agent !== undefined) refuseOtherCluster(agent, token);
  if (token !== undefined) {
    if (saved !== undefined) refuseOtherKey(saved, token, keyringPath);
    if (config.encryptKey !== undefined) refuseOtherKey([config.encryptKey], token, keySource(host));
    if (config.label !== '') refuseOtherLabel(config.label, token);
  }
  const isEncrypted = agent !== undefined && agent.keys.length > 0;
  const keys = isEncrypted ? agent.keys : [token?.key ?? randomBytes(KEY_BYTES)];
  const keyring = usesKeyring && saved === undefined ? { path: keyringPath, keys } : undefined;

  const path = join(directory, FRAGMENT_NAME);
  await refuseUnusable(host, path, tags, keyring !== undefined);
  const before = readFragment(path);
  const after = { ...before };
  if (usesKeyring && configured === '') after['keyring_file'] = keyringPath;
  if (token !== undefined && token.label !== config.label) after['label'] = token.label;
  // The command itself joins the service, which then remembers its peers. Seeds would undo a later `reeve leave`.
  const remembersPeers = launch.isService && config.values.state_dir !== '';
  const seeds = remembersPeers ? [] : (token?.addresses.map(hostPort) ?? []);
  // A member keeps its seeds, because new seeds would need a restart, and the agent remembers its peers anyway.
  if (!isEncrypted && seeds.some((seed) => !config.values.retry_join.includes(seed))) {
    after['retry_join'] = [...new Set([...seeds, ...((before['retry_join'] as string[] | null) ?? [])])];
  }
  if (tags.size > 0) after['tags'] = { ...(before['tags'] as object), ...Object.fromEntries(tags) };
  if (wish.ephemeral) after['ephemeral'] = true;
  const text = `${JSON.stringify(after, null, 2)}\n`;
  return { keyring, fragment: isDeepStrictEqual(before, after) ? undefined : { path, text } };
}

/** Throws if the token, or a new key, would take a running agent out of its cluster. */
export function refuseOtherCluster({ keys, peers, label }: AgentState, token: JoinToken | undefined): void {
  if (keys.length === 0 && peers.length > 0) throw plaintextMember();
  if (token === undefined || label === undefined) return;
  refuseOtherKey(keys, token, 'the running agent');
  refuseOtherLabel(label, token);
}

function plaintextMember(): Error {
  return failure(
    `This host is a member of a cluster without a gossip key, and a key would cut it off from that cluster. Nothing was changed. To encrypt the cluster, ${MIGRATION} To take this host out of the cluster instead, run 'reeve leave' first.`,
  );
}

function refuseOtherKey(keys: readonly Uint8Array[], token: JoinToken, where: string): void {
  if (keys.some((key) => equalBytes(key, token.key))) return;
  throw failure(
    `This host already has a different gossip key (in ${where}), and reeve never replaces a key. Nothing was changed. If the host missed a key rotation or moves to another cluster, run 'reeve leave', remove the old key, and repeat this command.`,
  );
}

function refuseOtherLabel(label: string, token: JoinToken): void {
  if (label === token.label) return;
  throw failure(
    `This host has the cluster label '${label}', but the token's cluster has the label '${token.label}'. Nothing was changed. To move the host, run 'reeve leave', remove 'label' from its configuration, and repeat this command.`,
  );
}

function keySource({ config: { values, merged } }: Host): string {
  return values.encrypt_key_file || (merged.origins.get('encrypt_key')?.at(-1)?.at ?? 'encrypt_key');
}

/** Throws if an agent would not start with the new tags, or if another source would override one of them. */
async function refuseUnusable(host: Host, path: string, tags: Wish['tags'], isKeyringNew: boolean) {
  const { directory, launch, files } = host;
  const flags = [...tags].map(([key, value]) => ({ name: 'tag', value: `${key}=${value}` }));
  const { config, error } = await readConfiguration([...flags, ...launch.flags], launch.env, systemHost);
  if (config === undefined || error !== undefined) throw invalidConfig(directory, error);
  const fault = startErrors(config).find(
    ({ error: { code } }) => !isKeyringNew || code !== 'ERR_KEYRING_FILE',
  );
  if (fault !== undefined) throw invalidConfig(directory, fault.error);
  const later = files
    .filter((file) => dirname(file.path) === directory && file.path > path)
    .flatMap(({ read }) => ('layer' in read ? read.layer : []));
  for (const [name, wanted] of tags) {
    const entry = later.findLast(
      ({ key, value }) => key === 'tags' && value instanceof Map && value.has(name),
    );
    const inFile = entry?.value instanceof Map ? entry.value.get(name) : wanted;
    if (inFile === wanted && config.tags.get(name) === wanted) continue;
    const where = inFile === wanted ? "The agent's flags or its 'role' key" : entry?.origin.at;
    throw failure(`${where} would override the tag '${name}', so nothing was changed. Change the tag there.`);
  }
}

function readFragment(path: string): Record<string, unknown> {
  if (!existsSync(path)) return {};
  try {
    return { ...JSON.parse(decodeText(readFileSync(path))) };
  } catch {
    throw failure(
      `${path} is not plain JSON, and an update would lose its comments. Nothing was changed. Give the file another name that ends in .json, and repeat this command.`,
    );
  }
}
