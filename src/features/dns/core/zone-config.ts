/** The labels that select the kind of lookup. */
export const LOOKUP_KINDS: readonly string[] = ['node', 'service', 'nearest', 'duty', 'addr'];

export interface ZoneConfig {
  /** In lower case and without a trailing dot. */
  readonly domain: string;
  /** An optional label before the domain, such as `dc1` in Consul's `web.service.dc1.consul`. */
  readonly datacenter: string;
  readonly ttlSeconds: number;
  /** True if this agent is the global DNS server of systemd-resolved, and therefore also receives the site's queries. */
  readonly isGlobalServer?: boolean;
}
