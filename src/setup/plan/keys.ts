// Decides which gossip keys a host gets, or why it must keep its keys.

import { equalBytes } from '../../base/bytes.ts';
import { fixable } from '../../base/message.ts';
import type { Facts } from '../host/facts.ts';
import type { AgentState, Host } from '../host/host.ts';
import { historyOf, tokenAdvice } from '../join/key-advice.ts';
import { type JoinToken, MIGRATION } from '../join/token.ts';
import type { SetupRequest, TokenRequest } from '../request.ts';
import { entriesOf, fileEntries } from './join-addresses.ts';
import { isSameCluster, mustReplaceKeys } from './replace-key.ts';

const LEAVE = "To take this host out of the cluster first, run 'reeve leave'.";
const MOVE = "To move it, add -new-cluster. If it is still in its old cluster, first run 'reeve leave'.";

export interface KeyPlan {
  /** Undefined if no keyring needs to be written. */
  readonly keyring: { readonly path: string; readonly keys: readonly Uint8Array[] } | undefined;
  readonly replacesKeys: boolean;
}

export function planKeys(facts: Facts, request: SetupRequest): KeyPlan {
  switch (request.mode) {
    case 'address':
      return { keyring: undefined, replacesKeys: false };
    case 'init':
      if (facts.agent !== undefined) refuseOtherCluster(facts.agent, undefined);
      return withKey(facts, facts.randomKey, request.newCluster);
    case 'token':
      return withToken(facts, request);
  }
}

function withToken(facts: Facts, request: TokenRequest): KeyPlan {
  const { host, agent, savedKeys, keyringPath = '' } = facts;
  const { encryptKey, label } = host.config;
  const { token } = request;
  const replacesKeys = request.newCluster || (request.force && mustReplaceKeys(facts, request));
  const fix = tokenAdvice(historyOf(host, agent, isSameCluster(facts, request.answer)));
  if (agent !== undefined) refuseOtherCluster(agent, replacesKeys ? undefined : token, fix);
  if (savedKeys !== undefined && !replacesKeys) refuseOtherKey(savedKeys, token, keyringPath, fix);
  if (encryptKey !== undefined) refuseOtherKey([encryptKey], token, keySource(host), fix);
  const labels = request.newCluster ? operatorLabels(facts) : [label];
  for (const configured of labels) if (configured !== '') refuseOtherLabel(configured, token);
  return withKey(facts, token.key, replacesKeys);
}

/** The labels that do not come from the fragment, and that a token therefore cannot replace. */
function operatorLabels({ host, fragment, fragmentPath }: Facts): string[] {
  if (host.config.label !== fragment['label']) return [host.config.label];
  return fileEntries(host, 'label').flatMap(({ path, value }) =>
    path === fragmentPath ? [] : entriesOf(value),
  );
}

function withKey(
  { agent, keyringPath: path, savedKeys }: Facts,
  key: Uint8Array,
  replacesKeys: boolean,
): KeyPlan {
  if (path === undefined || (savedKeys !== undefined && !replacesKeys))
    return { keyring: undefined, replacesKeys };
  const keys = agent !== undefined && agent.keys.length > 0 && !replacesKeys ? agent.keys : [key];
  return { keyring: { path, keys }, replacesKeys };
}

/** Throws if the token, or a new key, would take a running agent out of its cluster. */
export function refuseOtherCluster(
  { keys, peers, label }: AgentState,
  token: JoinToken | undefined,
  fix?: string,
): void {
  if (keys.length === 0 && peers.length > 0) throw plaintextMember(fix ?? LEAVE);
  if (token === undefined || label === undefined) return;
  refuseOtherKey(keys, token, 'the running agent', fix ?? MOVE);
  refuseOtherLabel(label, token);
}

function plaintextMember(fix: string): Error {
  return fixable(
    'This host is a member of a cluster without a gossip key, and a key would cut it off. Nothing was changed.',
    fix,
    MIGRATION,
  );
}

function refuseOtherKey(keys: readonly Uint8Array[], token: JoinToken, where: string, fix: string): void {
  if (keys.some((key) => equalBytes(key, token.key))) return;
  throw fixable(`This host already has a different gossip key (in ${where}). Nothing was changed.`, fix);
}

function refuseOtherLabel(label: string, token: JoinToken): void {
  if (label === token.label) return;
  throw fixable(
    `This host has the cluster label '${label}', but the token's cluster has the label '${token.label}'. Nothing was changed.`,
    MOVE,
    "If your own configuration sets 'label', remove that key too.",
  );
}

function keySource({ config: { values, merged } }: Host): string {
  return values.encrypt_key_file || (merged.origins.get('encrypt_key')?.at(-1)?.at ?? 'encrypt_key');
}
