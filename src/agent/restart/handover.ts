import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { reconfiguredTags } from '../../feature-api/agent-tags.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { AgentConfig } from '../config/config.ts';
import type { StartState } from '../start/node.ts';
import type { Handover } from './messages.ts';

/** Collects the state of an agent whose node and features have stopped. */
export function handoverOf(
  host: FeatureHost<AgentConfig>,
  started: AgentConfig,
  needsReload: boolean,
): Handover {
  const config = host.config();
  const { node, keys } = host.cluster.resumeState();
  return {
    node,
    seeds: seedsOf(started),
    features: host.stores.restartState(),
    tags: { current: [...host.tags.given], configured: [...config.tags] },
    keys: { current: keys.map(encodeBase64), configured: encodeBase64(started.encryptKey ?? NO_BYTES) },
    needsReload,
  };
}

/** True if both configurations have join addresses, but none in common. */
export function areNewSeeds(
  next: Pick<AgentConfig, 'values'>,
  started: Pick<AgentConfig, 'values'>,
): boolean {
  return seedsOf(started).length > 0 && areAllNew(seedsOf(next), seedsOf(started));
}

function seedsOf({ values }: Pick<AgentConfig, 'values'>): string[] {
  return [...values.start_join, ...values.retry_join];
}

/**
 * Returns the state with which the node continues. A host with other keys and other join addresses is probably moving to
 * another cluster, where it must not announce its old peers as alive. They count as failed, so the roster can discard them.
 */
export function inheritedNode(
  { node, seeds, keys: { current } }: Handover,
  config: AgentConfig,
  keys: readonly Uint8Array[],
): Handover['node'] {
  const isMoving =
    current.length > 0 && areAllNew(keys.map(encodeBase64), current) && areAllNew(seedsOf(config), seeds);
  if (!isMoving) return node;
  return {
    ...node,
    alive: [],
    failed: [...node.failed, ...node.alive.map((member) => ({ member, ageMs: 0 }))],
  };
}

function areAllNew(values: readonly string[], before: readonly string[]): boolean {
  return values.length > 0 && !values.some((value) => before.includes(value));
}

/**
 * Adds the tags and keys that the old agent changed at run time. A change in the configuration overrides a run-time
 * change. A tags file or a keyring file also takes precedence, because it already contains the run-time changes.
 */
export function inheritedState(
  state: StartState,
  { values, tags, encryptKey }: Pick<AgentConfig, 'values' | 'tags' | 'encryptKey'>,
  handover: Pick<Handover, 'tags' | 'keys'>,
): StartState {
  const { tags_file: tagsFile, keyring_file: keyringFile } = values;
  const current = new Map(handover.tags.current);
  const keepsKeys = keyringFile === '' && encodeBase64(encryptKey ?? NO_BYTES) === handover.keys.configured;
  return {
    tags:
      tagsFile === ''
        ? (reconfiguredTags(current, new Map(handover.tags.configured), tags) ?? current)
        : state.tags,
    keys: keepsKeys ? handover.keys.current.map(decodeBase64) : state.keys,
  };
}
