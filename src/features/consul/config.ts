import { type KeySpec, TEXT } from '../../base/config-spec.ts';

export const CONSUL_KEYS = {
  consul_addr: {
    ...TEXT,
    own: true,
    reloadable: true,
    flag: 'consul-addr',
    hint: 'addr',
    doc: "Address of a read-only version of Consul's HTTP API, such as 127.0.0.1:8500. An empty value or 'none' disables the listener. See [coming-from-consul.md](coming-from-consul.md).",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export interface ConsulConfig {
  readonly consul:
    | {
        readonly host: string;
        readonly port: number;
        readonly hosts: readonly string[];
        readonly token: string;
      }
    | undefined;
  readonly rpcOthers: string;
  readonly rpcAuth: string;
  readonly values: { readonly dns_datacenter: string };
}
