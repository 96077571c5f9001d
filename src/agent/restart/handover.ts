import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { reconfiguredTags } from '../../features/host/agent-tags.ts';
import type { FeatureHost } from '../../features/host/host.ts';
import type { AgentConfig } from '../config/config.ts';
import type { StartState } from '../start-node.ts';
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
    features: host.stores.restartState(),
    tags: { current: [...host.tags.given], configured: [...config.tags] },
    keys: { current: keys.map(encodeBase64), configured: encodeBase64(started.encryptKey ?? NO_BYTES) },
    needsReload,
  };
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
