import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import type { HealthProblem } from '../../api/health.ts';
import { hostPort, ipText } from '../../base/address.ts';
import { tryOr } from '../../base/try-or.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { AgentConfig } from '../config/config.ts';

/**
 * Returns a function that predicts the host name at the next start. The kernel's name is not enough: an edit of
 * /etc/hostname takes effect at boot, and a unit with `ProtectHostname` keeps the name that it started with. The file
 * counts only if it has changed, because DHCP or a container runtime may override it.
 */
export function watchHostName(kernelName: () => string = hostname, file = '/etc/hostname'): () => string {
  const staticName = (): string | undefined =>
    tryOr(() => /^[ \t]*([^#\s]\S*)/m.exec(readFileSync(file, 'utf8'))?.[1], undefined);
  const atStart = staticName();
  return () => {
    const name = staticName();
    return name === undefined || name === atStart ? kernelName() : name;
  };
}

/** Warns before a start under a new name, which sets the saved peers aside, if nothing else leads to the cluster. */
export function renameFeature(
  { nodeName, cluster }: Pick<FeatureHost, 'nodeName' | 'cluster'>,
  peerFile: { readonly hasPeers: boolean } | undefined,
  configs: { readonly onDisk: AgentConfig | undefined },
  nextHostName = watchHostName(),
) {
  const canJoin = ({ start_join, retry_join, anchors, discover }: AgentConfig['values']): boolean => {
    const self = cluster.localMember();
    const gone = cluster
      .members()
      .filter(({ name, status }) => status === 'left' && !cluster.willReturn(name));
    const useless = [self, ...gone].flatMap(({ addr, port }) => {
      const ip = ipText(addr) ?? '';
      return [hostPort({ ip, port }), ...(port === self.port ? [ip] : [])];
    });
    return (
      discover !== '' ||
      [...start_join, ...retry_join, ...anchors].some((address) => !useless.includes(address))
    );
  };
  const problems = (): readonly HealthProblem[] => {
    const values = configs.onDisk?.values;
    if (values === undefined || peerFile?.hasPeers !== true) return [];
    const name = values.node_name || nextHostName();
    if (name === nodeName || canJoin(values)) return [];
    const cause = values.node_name === '' ? "the host's name" : "'node_name'";
    const text = `${cause} has changed from ${nodeName} to ${name}, so the agent will set its saved peers aside at its next start, and stay alone`;
    const next = `to keep the old name, set 'node_name' to ${nodeName}; to rejoin under the new name, set 'retry_join' to the address of another member`;
    return [{ what: 'name', severity: 'warning', text, next }];
  };
  return { operations: {}, problems } satisfies Feature;
}
