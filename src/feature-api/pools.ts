// A pool is the set of servers among which one balancer divides requests. Renderers find pools, and the drain judges them.

import type { PortCheck } from '../api/serving.ts';

export interface PoolServer {
  /** The member's name, or else the name or the address on the server's line. */
  readonly name: string;
  /** Undefined for a host name whose address is not known. */
  readonly ip: string | undefined;
  readonly port: number;
  /** The member at this address, if any. */
  readonly node: string | undefined;
  /** An `inactive` server is disabled, has no weight, or is not in the file at present. */
  readonly role: 'active' | 'backup' | 'inactive';
  /** True if the renderer selects the member. */
  readonly isSelected: boolean;
  /** The service, if the renderer lists instances. */
  readonly service?: string | undefined;
  /** True if the template sets the port, so that a deploy cannot change it. */
  readonly hasFixedPort?: boolean;
}

/**
 * `unchecked` is up only because HAProxy has just been reloaded, and `rising` is down although its last check has not failed.
 * `off` has been disabled by an operator, or by the application.
 */
export type HaproxyState = 'up' | 'unchecked' | 'rising' | 'down' | 'off';

/** The states by `address:port`. */
export type HaproxyStates = ReadonlyMap<string, HaproxyState>;

export interface Pool {
  /** Unique on this host, and the same after a restart. */
  readonly id: string;
  /** Such as `backend 'app'`. */
  readonly label: string;
  /**
   * What the balancer sends to the servers. `wrapped` is the PROXY protocol, which no probe imitates. With `unknown`, even a
   * closed port may be intended.
   */
  readonly protocol: 'http' | 'tcp' | 'wrapped' | 'unknown';
  readonly servers: readonly PoolServer[];
  /** The members that belong to the pool, but are not in the file because of their maintenance or their checks. */
  readonly withdrawn: ReadonlyMap<string, 'maintenance' | 'failing'>;
  /**
   * Returns the servers that a member gets when the file lists it.
   * @param fixedPorts the member's fixed ports at its last drain, if the pool had the member then
   */
  wouldList(node: string, fixedPorts: readonly number[] | undefined): readonly PoolServer[];
  /** Absent unless the balancer is an HAProxy with a socket. */
  readonly haproxy?: {
    /** The directives of the backend's check. Empty if it only connects. */
    readonly check: string;
    /** The map is empty if the socket does not answer. */
    states(): Promise<HaproxyStates>;
  };
}

export interface ProbeResult {
  /** `silent` is any failure to connect except a refusal. `error` is a status from 500, and `garbled` has no status. */
  readonly outcome: 'answered' | 'refused' | 'silent' | 'error' | 'garbled';
  /** Describes a failure or a denial. */
  readonly text: string;
  /** The status of an answer that turns the request down, such as 400. */
  readonly denial?: number;
}

/** Connects to a server, and sends the request if there is one. Never rejects. */
export type ProbeServer = (
  server: { readonly ip: string; readonly port: number },
  request: PortCheck['http'],
  until: AbortSignal,
) => Promise<ProbeResult>;
