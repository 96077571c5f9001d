import { statSync } from 'node:fs';
import type { HealthProblem } from '../../api/health.ts';
import { warning } from '../../base/notes.ts';
import { tryOr } from '../../base/try-or.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { FILE_MISSING } from '../../features/health/closed-host.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import type { AgentConfig, CheckedConfig } from '../config/config.ts';
import { encryptionKey } from '../config/validate/values.ts';
import type { ReloadRequests } from '../reload/requests.ts';
import { KEYRING_FILE } from '../state/tags-and-keyring.ts';
import { type Lockout, lockoutOf, type RunningKeys } from './lockout.ts';

type Host = Pick<FeatureHost<AgentConfig>, 'nodeName' | 'config' | 'cluster' | 'plainRule' | 'stores'>;

/** Reports on the sources from which the next start takes its tags and keys. */
export function nextStartFeature(
  { nodeName, config, cluster, plainRule, stores }: Host,
  files: Pick<ReloadRequests, 'paths' | 'onDisk' | 'refreshProblems'>,
  peerFile: { readonly hasPeers: boolean } | undefined,
) {
  const started = config();
  const hasFile = started.values.tags_file !== '';
  /** The comparison of the configuration files does not notice an edit of `encrypt_key_file`. */
  let reread: { readonly of: AgentConfig; readonly encryptKey: Uint8Array | undefined } | undefined;
  const nextConfig = (): AgentConfig => {
    const onDisk = files.onDisk ?? config();
    return reread?.of === onDisk ? { ...onDisk, encryptKey: reread.encryptKey } : onDisk;
  };
  const refreshProblems = async (): Promise<void> => {
    await files.refreshProblems();
    const onDisk = files.onDisk ?? config();
    reread = { of: onDisk, encryptKey: await currentKeyOf(onDisk) };
  };
  const peers = (): RunningKeys['peers'] => {
    if (cluster.peerHealth().live > 1) return 'live';
    return peerFile?.hasPeers || cluster.expectedBack().length > 0 ? 'absent' : 'none';
  };
  const lockout = (next: AgentConfig): Lockout | undefined =>
    lockoutOf({ started, installed: cluster.installedKeys(), peers: peers() }, next);
  return {
    operations: { 'tag-sources': () => ({ node: nodeName, hasFile, paths: files.paths }) },
    refreshProblems,
    problems: (): HealthProblem[] => {
      const found = lockout(nextConfig());
      return found === undefined ? [] : [found.problem];
    },

    /** Adds the lockout, if there is one, to the configuration that a reload has read. */
    reviewed<C extends CheckedConfig>(next: C): C & { readonly locksOut?: boolean } {
      const found = lockout(next.config);
      if (found === undefined) return next;
      const note = warning('lockout', `${found.problem.text}; ${found.problem.next}`);
      return { ...next, notes: [...next.notes, note], locksOut: found.refusesRestart };
    },

    /** Returns the reason why a restart would take this host out of its cluster. */
    async restartObstacle(): Promise<HealthProblem | undefined> {
      await refreshProblems();
      const next = nextConfig();
      const found = lockout(next);
      // A restart passes on the keys that the agent has failed to save, unless the file is another one.
      const isPassedOn =
        next.values.keyring_file === started.values.keyring_file &&
        stores.problems().some(({ what }) => what === KEYRING_FILE.what);
      // It also passes on the keys that this process has kept from a unit that lost them. A repaired unit needs that restart.
      const isKept = !hasGossipKey(started) && !hasGossipKey(next);
      if (found?.refusesRestart && !isPassedOn && !isKept) return found.problem;
      // Until the rule is recorded, the state of an upgraded member keeps it open without the file.
      const wouldClose = plainRule?.lacksFile() && plainRule.isRecorded && !hasGossipKey(next);
      return wouldClose && peers() !== 'none' ? FILE_MISSING : undefined;
    },
  } satisfies Feature & Record<'reviewed' | 'restartObstacle', unknown>;
}

/** A pipe cannot be read twice, and an unusable file fails the next start instead of changing its key. */
async function currentKeyOf({ values, encryptKey }: AgentConfig): Promise<Uint8Array | undefined> {
  const path = values.encrypt_key_file;
  const isFile = path !== '' && tryOr(() => statSync(path).isFile(), false);
  return isFile ? encryptionKey(values).catch(() => encryptKey) : encryptKey;
}
