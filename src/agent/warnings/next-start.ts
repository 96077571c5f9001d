import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { AgentConfig } from '../config/config.ts';
import { keyringDrift } from './keyring-drift.ts';

/** Reports on the files from which the next start takes its tags and keys. */
export function nextStartFeature(
  { nodeName, config, cluster }: FeatureHost<AgentConfig>,
  sources: { readonly paths: string[] },
) {
  const hasFile = config().values.tags_file !== '';
  return {
    operations: { 'tag-sources': () => ({ node: nodeName, hasFile, paths: sources.paths }) },
    problems: () => keyringDrift(config().values.keyring_file, cluster),
  } satisfies Feature;
}
